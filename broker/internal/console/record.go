package console

import (
	"errors"
	"math"
	"net/http"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/broker/internal/console/scan"
	"sluice/broker/internal/web"
)

// previewBytes is how much of each key and value a page of records holds.
const previewBytes = 400

// payload is a key or a value. A null one is a nil *payload.
type payload struct {
	Base64 []byte `json:"base64"`
	Size   int    `json:"size,omitempty" doc:"The whole length; a preview holds less."`
}

func newPayload(b []byte, limit int) *payload {
	if b == nil {
		return nil
	}
	return &payload{Base64: append([]byte{}, b[:min(len(b), limit)]...), Size: len(b)}
}

func (p *payload) bytes() []byte {
	if p == nil {
		return nil
	}
	return append([]byte{}, p.Base64...)
}

type header struct {
	Key   string   `json:"key"`
	Value *payload `json:"value"`
}

type recordContent struct {
	Key     *payload `json:"key"`
	Value   *payload `json:"value"`
	Headers []header `json:"headers" doc:"Empty in a preview."`
}

type kafkaRecord struct {
	Partition   int32 `json:"partition"`
	Offset      int64 `json:"offset,string"`
	TimestampMs int64 `json:"timestamp_ms,string"`
	recordContent
}

func newRecord(r *kgo.Record, limit int) kafkaRecord {
	return kafkaRecord{
		Partition: r.Partition, Offset: r.Offset, TimestampMs: r.Timestamp.UnixMilli(),
		recordContent: recordContent{Key: newPayload(r.Key, limit), Value: newPayload(r.Value, limit)},
	}
}

func preview(r *kgo.Record) kafkaRecord { return newRecord(r, previewBytes) }

type recordPosition struct {
	topicName
	Partition int32 `query:"partition" json:"-"`
	Offset    int64 `query:"offset" json:"-"`
}

func (c *call) readRecord(q recordPosition) (found *kafkaRecord, err error) {
	t, err := c.topicMetadata(q.Topic)
	if err != nil {
		return nil, err
	}
	err = c.fetcher(t, false).Each(c, scan.Range{Partition: q.Partition, Start: q.Offset, End: q.Offset + 1}, func(r *kgo.Record) error {
		found = new(newRecord(r, math.MaxInt))
		for _, h := range r.Headers {
			found.Headers = append(found.Headers, header{h.Key, newPayload(h.Value, math.MaxInt)})
		}
		return nil
	})
	if err == nil && found == nil {
		err = web.Errorf(http.StatusNotFound, "partition %d has no record at offset %d", q.Partition, q.Offset)
	}
	return found, err
}

type production struct {
	topicName
	Partition *int32 `json:"partition,omitempty" doc:"By default the key decides, as in the Java client."`
	recordContent
}

func (c *call) produce(q production) (kafkaRecord, error) {
	t, err := c.topicMetadata(q.Topic)
	if err == nil {
		err = checkPartition(t, q.Partition)
	}
	if err != nil {
		return kafkaRecord{}, err
	}
	r := &kgo.Record{Topic: q.Topic, Key: q.Key.bytes(), Value: q.Value.bytes()}
	for _, h := range q.Headers {
		r.Headers = append(r.Headers, kgo.RecordHeader{Key: h.Key, Value: h.Value.bytes()})
	}
	options := []kgo.Opt{
		kgo.ProducerLinger(0), kgo.RecordRetries(3), kgo.ProducerBatchMaxBytes(largeBodyBytes),
		kgo.ProducerBatchCompression(kgo.NoCompression()),
	}
	if q.Partition != nil {
		r.Partition = *q.Partition
		options = append(options, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	}
	producer, err := c.newClient(options...)
	if err != nil {
		return kafkaRecord{}, err
	}
	defer producer.Close()
	done := make(chan error, 1)
	producer.Produce(c, r, func(_ *kgo.Record, err error) { done <- err })
	select {
	case err := <-done:
		if r.Key == nil && errors.Is(err, kerr.InvalidRecord) {
			err = explain(err, "The broker rejected the record. On a compacted topic, a record needs a key.")
		}
		return preview(r), err
	case <-c.Done(): // an idempotent producer does not abandon a batch in flight
		return kafkaRecord{}, c.Err()
	}
}
