package queue

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/internal/clock"
	"sluice/protocol/ext/queuewire"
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
	Before    kadm.Offsets   // the ends of an Extent; later letters stay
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
// once. move must flush a full transaction before it advances past the letter that did not fit.
type redrive struct {
	RedriveOptions
	backlog
	sources   []Partition           // the queue's partitions when the run began
	originals cursor                // in the source partition of the last letter that needed its original
	pace      clock.Clock           // started with the run
	done      Progress              // committed transactions only
	committed map[int32]kadm.Offset // the start of the backlog as of the last transaction

	producerOptions []kgo.Opt // without the transactional ID
	compressor      *compressor
	// limit is the most records in a transaction. run halves it when the topic refuses several, and
	// it is restored once a single record turns out to be the cause.
	limit int
	// refused counts the letters that went to the end of their topic, and refusal is the last cause.
	refused int64
	refusal error

	// The pending transaction, which move fills and flush empties.
	records    []*kgo.Record
	lastLetter *kgo.Record // of the last record
	bytes      int         // of records
	skipped    int64       // letters passed without a record
}

// Redrive appends the current dead letters to their source partitions. Each transaction also
// commits the progress, so another call resumes an interrupted one and fences a running one. A
// letter that its topic refuses stays dead, and is reported as an error after the others have moved.
func (c *Client) Redrive(ctx context.Context, name string, o RedriveOptions) (Progress, error) {
	if o.Max < 0 || o.PerSecond < 0 {
		return Progress{}, errors.New("the limits of a redrive must not be negative")
	}
	r, err := c.openRedrive(ctx, name, o)
	if err != nil {
		return Progress{}, err
	}
	defer r.client.kafka.Close()
	r.limitTo(o.Before)
	err = r.run(ctx)
	return r.done, err
}

// openRedrive fences other runs and reads the backlog. The caller closes the run's Kafka client.
func (c *Client) openRedrive(ctx context.Context, name string, o RedriveOptions) (r *redrive, err error) {
	topic, err := c.deadLetterTopic(ctx, name)
	if err != nil {
		return nil, err
	}
	r = &redrive{RedriveOptions: o}
	r.compressor, err = newCompressor()
	if err != nil {
		return nil, err
	}
	r.producerOptions = append(slices.Clone(c.kafka.Opts()),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchMaxBytes(maxBatch), kgo.WithCompressor(r.compressor))
	producer, err := kgo.NewClient(append(slices.Clone(r.producerOptions), kgo.TransactionalID(redriveID(name)))...)
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			producer.Close()
		}
	}()
	// Getting the producer ID fences an earlier run and ends its transaction, so it must come before
	// the committed progress is read.
	if _, _, err := producer.ProducerID(ctx); err != nil {
		return nil, refusal("initialize transactional ID "+redriveID(name), err, nil)
	}
	r.sources, err = c.sources(ctx, name)
	if err != nil {
		return nil, err
	}
	err = retryStep(ctx, func() (err error) {
		r.backlog, err = NewClient(producer).deadLetters(kadm.RequireStable(ctx), name, topic)
		return err
	})
	if err != nil {
		return nil, err
	}
	return r, nil
}

func (r *redrive) run(ctx context.Context) error {
	r.pace = clock.System()
	r.done.Remaining = r.count()
	r.committed = maps.Clone(r.from[r.topic])
	r.limit = r.fullLimit()
	err := r.move(ctx)
	for isRefusal(err) && len(r.records) > 1 {
		r.limit = len(r.records) / 2
		r.from[r.topic] = maps.Clone(r.committed)
		r.clearPending()
		err = r.move(ctx)
	}
	if err != nil {
		return err
	}
	var refused error
	if r.refused > 0 {
		refused = fmt.Errorf("%d of the dead letters stay in %s: %w", r.refused, r.topic, r.refusal)
	}
	return errors.Join(refused, r.trim(ctx))
}

func (r *redrive) fullLimit() int {
	if r.PerSecond > 0 {
		return min(chunkRecords, max(1, r.PerSecond/10))
	}
	return chunkRecords
}

// move works through the backlog. After an error, the failed transaction is still pending.
func (r *redrive) move(ctx context.Context) error {
	for letter, err := range r.all(ctx) {
		if err != nil {
			return err
		}
		restored, err := r.restore(ctx, letter)
		if err == nil && restored != nil && (len(r.records) >= r.limit || r.bytes+sizeOf(restored) > chunkBytes) {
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
		r.lastLetter = letter
		r.bytes += sizeOf(restored)
		if r.done.Moved+int64(len(r.records)) == r.Max {
			break
		}
	}
	return r.flush(ctx)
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
	Address(out, r.queue)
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
	err := r.transact(ctx)
	if isRefusal(err) && len(r.records) == 1 {
		r.limit = r.fullLimit()
		err = r.retryAlone(ctx)
	}
	if err != nil {
		return err
	}
	r.committed = maps.Clone(r.from[r.topic])
	r.done = Progress{Moved: r.done.Moved + int64(len(r.records)), Skipped: r.done.Skipped + r.skipped, Remaining: r.count() + r.refused}
	r.clearPending()
	if r.Progress != nil {
		r.Progress(r.done)
	}
	return nil
}

func (r *redrive) clearPending() {
	r.records = nil
	r.bytes = 0
	r.skipped = 0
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
		err = refusal("commit the offsets of group "+redriveID(r.queue), retryStep(ctx, func() error { return r.addOffsets(ctx) }), nil)
	}
	endErr := producer.EndTransaction(ctx, err == nil)
	if endErr != nil && isRefusal(err) {
		return endErr // the producer cannot go on to smaller transactions
	}
	return cmp.Or(err, endErr)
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
	for index, o := range r.progress()[r.topic] {
		topic.Partitions = append(topic.Partitions, kmsg.TxnOffsetCommitRequestTopicPartition{Partition: index, Offset: o.At, LeaderEpoch: -1, Metadata: &o.Metadata})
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
