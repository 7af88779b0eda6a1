package replay

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"

	"sluice/client"
	"sluice/protocol/compress"
	"sluice/protocol/record"
)

const (
	firstBatchBytes = 1_000_000 // before compression; below Kafka's default limit
	maxWrites       = 32        // partitions with a request in flight
)

// A writer is an idempotent producer with one batch in flight for each partition. kgo's own would go on
// after a refused record, which breaks the order, and would refuse a record that fits only compressed.
type writer struct {
	*client.Leaders
	configs   map[string]string // of the topic; empty if the user may not see them
	producer  *kmsg.InitProducerIDResponse
	sequences []int32 // the next of each partition

	batchBytes atomic.Int64 // shrinks when the topic refuses a batch as too large
}

// write writes a list of records to each partition, and returns how many of each the topic has
// acknowledged. A partition stops at its first failure.
func (w *writer) write(ctx context.Context, lists [][]*kgo.Record) (acknowledged []int, _ error) {
	acknowledged = make([]int, len(lists))
	var writes errgroup.Group
	writes.SetLimit(maxWrites)
	var failed atomic.Bool // so that an outage costs one wait, and not one for each maxWrites partitions
	for partition, records := range lists {
		if len(records) == 0 {
			continue
		}
		writes.Go(func() error {
			for acknowledged[partition] < len(records) && !failed.Load() {
				n, err := w.writeBatch(ctx, int32(partition), records[acknowledged[partition]:])
				if err != nil {
					failed.Store(true)
					return err
				}
				acknowledged[partition] += n
			}
			return nil
		})
	}
	return acknowledged, writes.Wait()
}

// writeBatch writes at least the first record, with the compression that it had, and returns how many.
func (w *writer) writeBatch(ctx context.Context, partition int32, records []*kgo.Record) (int, error) {
	codec := compress.Codec(records[0].Attrs.CompressionType())
	for {
		builder := w.fill(partition, codec, records)
		size := builder.SizeBytes()
		batch, err := builder.Build()
		if err != nil {
			return 0, err
		}
		err = w.Ask(ctx, partition, func(ctx context.Context, leader *kgo.Broker) error {
			return w.produce(ctx, leader, partition, batch, records)
		})
		switch tooLarge := errors.Is(err, kerr.MessageTooLarge) || errors.Is(err, kerr.RecordListTooLarge); {
		case err == nil:
			w.sequences[partition] = record.AdvanceSequence(w.sequences[partition], batch.Count())
			return int(batch.Count()), nil
		case tooLarge && batch.Count() > 1:
			w.batchBytes.Store(int64(size / 2))
		case errors.As(err, new(*client.Error)):
			return 0, err
		default:
			return 0, client.Failed(fmt.Sprintf("write to %s-%d", w.Name, partition), err, "")
		}
	}
}

// predictRefusal is for a dry run. It fails if the topic's configs rule out a record.
func (w *writer) predictRefusal(r *kgo.Record) error {
	if r.Key == nil && client.IsCompacted(w.configs) {
		return fmt.Errorf("it has no key, which the compacted topic %s needs", w.Name)
	}
	limit, err := strconv.Atoi(w.configs["max.message.bytes"])
	if err != nil {
		return nil //nolint:nilerr // the user may not see the configs
	}
	builder := w.fill(0, compress.Codec(r.Attrs.CompressionType()), []*kgo.Record{r})
	if builder.SizeBytes() <= limit { // spares the compression
		return nil
	}
	batch, err := builder.Build()
	if err == nil && len(batch) > limit {
		return fmt.Errorf("it is too large for %s: %w", w.Name, kerr.MessageTooLarge)
	}
	return err
}

// fill returns a builder with the first record, and as many more as fit.
func (w *writer) fill(partition int32, codec compress.Codec, records []*kgo.Record) *record.Builder {
	const recordOverhead, headerOverhead = 16, 4 // roughly
	count, size, limit := 0, 0, int(w.batchBytes.Load())
	for _, r := range records {
		grown := size + len(r.Key) + len(r.Value) + recordOverhead
		for _, h := range r.Headers {
			grown += len(h.Key) + len(h.Value) + headerOverhead
		}
		if count > 0 && grown > limit {
			break
		}
		size = grown
		count++
	}
	builder := record.NewBuilder(record.BuilderOptions{
		Codec: codec, LeaderEpoch: record.NoLeaderEpoch, BaseSequence: w.sequences[partition],
		ProducerID: record.ProducerID(w.producer.ProducerID), ProducerEpoch: record.ProducerEpoch(w.producer.ProducerEpoch),
	})
	builder.Grow(size)
	var headers []record.Header
	for _, r := range records[:count] {
		headers = headers[:0]
		for _, h := range r.Headers {
			headers = append(headers, record.Header(h))
		}
		builder.Add(record.Record{TimestampMs: r.Timestamp.UnixMilli(), Key: r.Key, Value: r.Value, Headers: headers})
	}
	return builder
}

// produce sends a batch of the first records. A refusal names the record that caused it, if it can.
func (w *writer) produce(ctx context.Context, leader *kgo.Broker, partition int32, batch record.Batch, records []*kgo.Record) error {
	request := &kmsg.ProduceRequest{Acks: -1, TimeoutMillis: int32(min(w.Patience.Milliseconds(), 30_000)), Topics: []kmsg.ProduceRequestTopic{{
		Topic: w.Name, TopicID: w.ID(), Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: partition, Records: batch}},
	}}}
	response, err := request.RequestWith(ctx, leader)
	if err != nil {
		return err
	}
	if len(response.Topics) != 1 || len(response.Topics[0].Partitions) != 1 {
		return errors.New("the Produce response lacks the partition")
	}
	result := response.Topics[0].Partitions[0]
	if result.ErrorCode == 0 || result.ErrorCode == kerr.DuplicateSequenceNumber.Code {
		return nil
	}
	culprit, message := records[0], result.ErrorMessage
	if faults := result.ErrorRecords; len(faults) > 0 && faults[0].RelativeOffset >= 0 && faults[0].RelativeOffset < batch.Count() {
		culprit, message = records[faults[0].RelativeOffset], faults[0].ErrorMessage
	}
	return client.Refused(fmt.Sprintf("write %s to %s", describe(culprit), w.Name), result.ErrorCode, message)
}
