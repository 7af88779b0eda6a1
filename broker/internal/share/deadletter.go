package share

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"sluice/broker/config"
	"sluice/broker/internal/kafkaerr"
	"sluice/broker/internal/share/delivery"
	"sluice/internal/clock"
	"sluice/protocol/record"
	"sluice/replication/metadata"
)

const (
	maxDeadLetters     = 500 // records per round
	deadLetterAttempts = 5
	deadLetterBackoff  = time.Second // doubles with each attempt
	deadLetterTimeout  = 20 * time.Second
	// letterOverhead is an upper bound for a dead letter's framing and headers, less the group ID.
	letterOverhead = 600
)

// bury writes dead letters (KIP-1191) and archives their records. As in Kafka, the records are
// archived even if the dead letters cannot be written.
func (p *sharePartition) bury(from *delivery.Window, due []delivery.Dead) {
	l := p.leader
	settings := l.Settings(p.key.Group)
	out := &letterWriter{source: p, topic: settings.DeadLetterTopic}
	out.err = out.retry(out.prepare)
	for _, d := range due {
		out.lost += d.Len()
		next := d.First
		if settings.DeadLetterCopy && out.err == nil {
			err := p.eachRecord(d.Range, func(r record.Record) { out.add(d, r); next = r.Offset + 1 })
			if err == nil {
				continue
			}
			p.logger().Warn("failed to read records; their dead letters have no key or value", zap.Error(err))
		}
		for ; next <= d.Last; next++ {
			out.add(d, record.Record{Offset: next})
		}
	}
	out.flush()
	if p.ctx.Err() != nil {
		return // the next leader starts again
	}
	if out.err != nil {
		l.lostDeadLetters.Add(out.lost)
		p.logger().Error("failed to write dead letters; archiving the records without them", zap.Error(out.err),
			zap.String("dead_letter_topic", out.topic), zap.Int64("first_offset", due[0].First), zap.Int64("records", out.lost))
	}
	p.update(func(w *delivery.Window) {
		if w == from {
			w.Archive(due)
		}
	})
}

// eachRecord reads the data records in a range, one batch at a time.
func (p *sharePartition) eachRecord(in delivery.Range, f func(record.Record)) error {
	for next := in.First; next <= in.Last; {
		_, slice, err := p.replica.Read(p.query(next, 1, false))
		if err != nil || slice.Bytes == 0 {
			return cmp.Or[error](err, kerr.OffsetNotAvailable)
		}
		raw := make([]byte, slice.Bytes)
		_, err = io.ReadFull(io.NewSectionReader(slice.File, slice.Position, slice.Bytes), raw)
		slice.Close()
		b, _, malformed := record.Split(raw)
		if err = cmp.Or(err, malformed); err != nil || !b.ValidCRC() {
			return cmp.Or[error](err, kerr.CorruptMessage)
		}
		for r, err := range b.Records(0) {
			if err != nil {
				return err
			}
			if r.Offset > in.Last || b.IsControl() {
				break
			}
			if r.Offset >= next {
				f(r)
			}
		}
		next = max(next+1, b.NextOffset())
	}
	return nil
}

// letterWriter produces dead letters in batches. After an error it discards the rest.
type letterWriter struct {
	source   *sharePartition
	topic    string
	maxBytes int
	batch    *record.Builder
	lost     int64 // records that have no dead letter yet
	err      error
}

func (w *letterWriter) retry(step func(context.Context) error) error {
	p := w.source
	for attempt := 0; ; attempt++ {
		ctx, cancel := context.WithTimeout(p.ctx, 2*deadLetterTimeout)
		err := step(ctx)
		cancel()
		if !kerr.IsRetriable(err) || attempt+1 == deadLetterAttempts || clock.Sleep(p.ctx, p.leader.Clock, deadLetterBackoff<<attempt) != nil {
			return err
		}
	}
}

// prepare checks the target, so that a group cannot make the broker write to an arbitrary topic.
func (w *letterWriter) prepare(ctx context.Context) error {
	l := w.source.leader
	broker := l.Config()
	policy := broker.Share()
	if w.topic == "" || strings.HasPrefix(w.topic, "__") || !strings.HasPrefix(w.topic, policy.DeadLetterPrefix) {
		return fmt.Errorf("the topic name must start with %q, and not with two underscores", policy.DeadLetterPrefix)
	}
	if _, exists := l.Image().Topic(w.topic); !exists {
		if !policy.DeadLetterAutoCreate {
			return errors.New("the topic does not exist, and errors.deadletterqueue.auto.create.topics.enable is false")
		}
		if err := w.create(ctx); err != nil {
			return err
		}
	}
	overrides := l.Image().Configs(metadata.ConfigResource{Type: metadata.TopicResource, Name: w.topic})
	if !broker.AcceptsDeadLetters(overrides) {
		return fmt.Errorf("the topic does not have %s=true", config.DeadLetterTopicKey)
	}
	w.maxBytes = broker.Topic(overrides).MaxMessageBytes
	return nil
}

func (w *letterWriter) create(ctx context.Context) error {
	l, request := w.source.leader, kmsg.NewPtrCreateTopicsRequest()
	request.Topics = []kmsg.CreateTopicsRequestTopic{{
		Topic: w.topic, NumPartitions: -1, ReplicationFactor: -1,
		Configs: []kmsg.CreateTopicsRequestTopicConfig{{Name: config.DeadLetterTopicKey, Value: new("true")}},
	}}
	response, err := l.Controller.Request(ctx, request)
	if err != nil {
		return errors.Join(kerr.NetworkException, err)
	}
	for _, t := range response.(*kmsg.CreateTopicsResponse).Topics {
		if t.ErrorCode != 0 && t.ErrorCode != kerr.TopicAlreadyExists.Code {
			return kafkaerr.FromResponse(t.ErrorCode, t.ErrorMessage)
		}
	}
	if _, visible := l.Image().Topic(w.topic); !visible {
		return kerr.UnknownTopicOrPartition
	}
	return nil
}

// add appends the dead letter of a record. A copy that the target cannot hold is left out.
func (w *letterWriter) add(d delivery.Dead, r record.Record) {
	p, message := w.source, "Offset delivery count exceeded the threshold."
	if d.Rejected {
		message = "Offset rejected by client."
	}
	size := letterOverhead + len(p.key.Group) + len(r.Key) + len(r.Value)
	if record.HeaderBytes+size > w.maxBytes {
		r.Key, r.Value = nil, nil
	}
	if w.batch != nil && w.batch.SizeBytes()+size > w.maxBytes {
		w.flush()
	}
	if w.batch == nil {
		w.batch = record.NewBuilder(record.Unattributed())
	}
	header := func(name string, value any) record.Header {
		return record.Header{Key: "__dlq.errors." + name, Value: fmt.Append(nil, value)}
	}
	w.batch.Add(record.Record{TimestampMs: p.leader.Clock.NowMs(), Key: r.Key, Value: r.Value, Headers: []record.Header{
		header("topic", p.topic), header("partition", p.key.Partition), header("offset", r.Offset),
		header("group", p.key.Group), header("delivery.count", d.Deliveries), header("message", message),
	}})
}

func (w *letterWriter) flush() {
	builder := w.batch
	if w.batch = nil; builder == nil || w.err != nil {
		return
	}
	var b record.Batch
	if b, w.err = builder.Build(); w.err != nil {
		return
	}
	if w.err = w.retry(func(ctx context.Context) error { return w.produce(ctx, b) }); w.err == nil {
		w.lost -= int64(b.Count())
		w.source.leader.deadLetters.Add(int64(b.Count()))
	}
}

func (w *letterWriter) produce(ctx context.Context, b record.Batch) error {
	l := w.source.leader
	t, ok := l.Image().Topic(w.topic)
	if !ok {
		return kerr.UnknownTopicOrPartition
	}
	index := w.source.key.Partition % int32(len(t.Partitions))
	response, err := l.Brokers.Request(ctx, t.Partitions[index].Leader, &kmsg.ProduceRequest{
		Acks: -1, TimeoutMillis: int32(deadLetterTimeout.Milliseconds()),
		Topics: []kmsg.ProduceRequestTopic{{
			Topic: t.Name, TopicID: t.ID, // a local append stamps the batch, so each attempt sends a copy
			Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: index, Records: slices.Clone(b)}},
		}},
	})
	produced, _ := response.(*kmsg.ProduceResponse)
	if err != nil || len(produced.Topics) != 1 || len(produced.Topics[0].Partitions) != 1 {
		return errors.Join(kerr.NetworkException, err)
	}
	return kerr.ErrorForCode(produced.Topics[0].Partitions[0].ErrorCode)
}
