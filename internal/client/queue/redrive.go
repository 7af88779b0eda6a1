package queue

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/internal/clock"
	"sluice/internal/queue/queuewire"
)

// The limits of one redrive transaction.
const (
	chunkRecords = 500
	chunkBytes   = 512 << 10 // so that a batch of several records fits a default topic
	chunkTimeout = 30 * time.Second
	maxBatch     = 64 << 20 // leaves the size of a single record to the topic's limit
)

// RedriveOptions limit a redrive. Zero means no limit.
type RedriveOptions struct {
	Max       int64
	PerSecond int
	Progress  func(Progress) // called after each transaction
}

// Progress counts the dead letters of one Redrive call.
type Progress struct {
	Moved     int64 `json:"moved"`
	Skipped   int64 `json:"skipped"` // another group's, or with neither a copy nor an original
	Remaining int64 `json:"remaining"`
}

// redrive is one run, on one goroutine. Its backlog's client is transactional.
//
// The start of the backlog is always just past the letters that are pending or done, and each
// transaction commits it together with the pending records. A letter is therefore moved exactly
// once. run must flush a full transaction before it advances past the letter that did not fit.
type redrive struct {
	RedriveOptions
	backlog
	sources   []Partition // the queue's partitions when the run began
	originals cursor      // in the source partition of the last letter that needed its original
	pace      clock.Clock // started with the run
	done      Progress    // committed transactions only

	// The pending transaction, which run fills and flush empties.
	records []*kgo.Record
	bytes   int   // of records
	skipped int64 // letters passed without a record
}

// Redrive appends the current dead letters to their source partitions. Each transaction also
// commits the progress, so another call resumes an interrupted one and fences a running one.
func (c *Client) Redrive(ctx context.Context, name string, o RedriveOptions) (Progress, error) {
	if o.Max < 0 || o.PerSecond < 0 {
		return Progress{}, errors.New("the limits of a redrive must not be negative")
	}
	topic, err := c.deadLetterTopic(ctx, name)
	if err != nil {
		return Progress{}, err
	}
	producer, err := kgo.NewClient(append(slices.Clone(c.kafka.Opts()), kgo.TransactionalID(redriveID(name)),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchMaxBytes(maxBatch))...)
	if err != nil {
		return Progress{}, err
	}
	defer producer.Close()
	// Getting the producer ID fences an earlier run and ends its transaction, so it must come before
	// the committed progress is read.
	if _, _, err := producer.ProducerID(ctx); err != nil {
		return Progress{}, refusal("initialize transactional ID "+redriveID(name), err, nil)
	}
	r := &redrive{RedriveOptions: o}
	r.sources, err = c.partitions(ctx, name, nil)
	if err != nil {
		return Progress{}, err
	}
	err = retry(ctx, func() (err error) {
		r.backlog, err = NewClient(producer).deadLetters(kadm.RequireStable(ctx), name, topic)
		return err
	})
	if err != nil {
		return Progress{}, err
	}
	err = r.run(ctx)
	return r.done, err
}

func (r *redrive) run(ctx context.Context) error {
	r.pace = clock.System()
	r.done.Remaining = r.count()
	limit := chunkRecords
	if r.PerSecond > 0 {
		limit = min(limit, max(1, r.PerSecond/10))
	}
	for letter, err := range r.all(ctx) {
		if err != nil {
			return err
		}
		restored, err := r.restore(ctx, letter)
		if err == nil && restored != nil && (len(r.records) == limit || r.bytes+sizeOf(restored) > chunkBytes) {
			err = r.flush(ctx)
		}
		if err != nil {
			return err
		}
		r.advance(letter.Partition, letter.Offset+1)
		if restored == nil {
			r.skipped++
			continue
		}
		r.records = append(r.records, restored)
		r.bytes = r.bytes + sizeOf(restored)
		if r.done.Moved+int64(len(r.records)) == r.Max {
			break
		}
	}
	if err := r.flush(ctx); err != nil {
		return err
	}
	return r.trim(ctx)
}

// restore returns the record to produce for a dead letter, or nil if there is none. It trusts the
// headers only as far as they name one of the queue's partitions.
func (r *redrive) restore(ctx context.Context, letter *kgo.Record) (*kgo.Record, error) {
	topic, partition := letterHeader(letter, "topic"), letterHeader(letter, "partition")
	at := slices.IndexFunc(r.sources, func(p Partition) bool { return p.Topic == topic && strconv.Itoa(int(p.Partition)) == partition })
	if letterHeader(letter, "group") != r.queue {
		return nil, nil
	}
	if at < 0 { // skipping it would let trim delete the only copy
		return nil, fmt.Errorf("the dead letter at offset %d comes from %q, which the queue does not read", letter.Offset, topic+"-"+partition)
	}
	out := &kgo.Record{Topic: topic, Partition: r.sources[at].Partition, Key: letter.Key, Value: letter.Value}
	if end := lastHeader(letter, queuewire.TimestampHeader); end >= 0 {
		out.Headers = letter.Headers[:end]
	} else if offset, err := strconv.ParseInt(letterHeader(letter, "offset"), 10, 64); err == nil {
		if r.originals.topic != topic || r.originals.partition != out.Partition {
			r.originals = cursor{client: r.client, topic: topic, partition: out.Partition}
		}
		switch original, err := r.originals.seek(ctx, offset, offset+1); {
		case original != nil:
			out.Key = original.Key
			out.Value = original.Value
			out.Headers = original.Headers
		case err != nil, out.Key == nil && out.Value == nil:
			return nil, err
		}
	}
	out.Headers = slices.DeleteFunc(slices.Clone(out.Headers), func(h kgo.RecordHeader) bool { return h.Key == queuewire.RedriveHeader })
	out.Headers = append(out.Headers, kgo.RecordHeader{Key: queuewire.RedriveHeader, Value: queuewire.RedriveMark(r.queue, topic, out.Key, out.Value)})
	return out, nil
}

// flush waits for the rate limit and commits the next transaction.
func (r *redrive) flush(ctx context.Context) error {
	if len(r.records) == 0 && r.skipped == 0 {
		return nil
	}
	if r.PerSecond > 0 {
		due := time.Duration(r.done.Moved) * time.Second / time.Duration(r.PerSecond)
		_ = clock.Sleep(ctx, r.pace, due-r.pace.Elapsed()) // ctx is checked below
	}
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	// A transaction left open would hold up the queue until it times out.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), chunkTimeout)
	defer cancel()
	if err := r.transact(ctx); err != nil {
		return err
	}
	r.done = Progress{Moved: r.done.Moved + int64(len(r.records)), Skipped: r.done.Skipped + r.skipped, Remaining: r.count()}
	r.records = nil
	r.bytes = 0
	r.skipped = 0
	if r.Progress != nil {
		r.Progress(r.done)
	}
	return nil
}

func (r *redrive) transact(ctx context.Context) error {
	if len(r.records) == 0 {
		return r.commit(ctx)
	}
	producer := r.client.kafka
	if err := producer.BeginTransaction(); err != nil {
		return err
	}
	err := refusal("produce to the queue", producer.ProduceSync(ctx, r.records...).FirstErr(), nil)
	if err == nil {
		err = refusal("commit the offsets of group "+redriveID(r.queue), retry(ctx, func() error { return r.addOffsets(ctx) }), nil)
	}
	return cmp.Or(err, producer.EndTransaction(ctx, err == nil))
}

// addOffsets adds the start of the backlog to the open transaction.
func (r *redrive) addOffsets(ctx context.Context) error {
	producer, id := r.client.kafka, redriveID(r.queue)
	producerID, epoch, err := producer.ProducerID(ctx)
	if err != nil {
		return err
	}
	add := kmsg.AddOffsetsToTxnRequest{TransactionalID: id, ProducerID: producerID, ProducerEpoch: epoch, Group: id}
	added, err := add.RequestWith(ctx, producer)
	if err != nil {
		return err
	}
	layout, err := r.client.layout(ctx, r.topic)
	err = cmp.Or(kerr.ErrorForCode(added.ErrorCode), err)
	if err != nil {
		return err
	}
	topic := kmsg.TxnOffsetCommitRequestTopic{Topic: r.topic, TopicID: layout.TopicID}
	for index, o := range r.from[r.topic] {
		topic.Partitions = append(topic.Partitions, kmsg.TxnOffsetCommitRequestTopicPartition{Partition: index, Offset: o.At, LeaderEpoch: -1})
	}
	commit := kmsg.TxnOffsetCommitRequest{
		TransactionalID: id, ProducerID: producerID, ProducerEpoch: epoch, Group: id, Generation: -1,
		Topics: []kmsg.TxnOffsetCommitRequestTopic{topic},
	}
	committed, err := commit.RequestWith(ctx, producer)
	if err != nil {
		return err
	}
	for _, t := range committed.Topics {
		for _, p := range t.Partitions {
			err = cmp.Or(err, kerr.ErrorForCode(p.ErrorCode))
		}
	}
	return err
}
