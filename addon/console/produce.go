package console

import (
	"cmp"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/addon/queue"
	"sluice/addon/records/pipeline"
	"sluice/addon/registry/schemas"
)

type production struct {
	topicName
	Partition *int32 `json:"partition,omitempty" doc:"By default the key decides, as in the Java client."`
	Queue     string `json:"queue,omitempty" doc:"Of the queues on the topic, only this one takes the record, as after a redrive."`
	recordContent
	KeySchema   *schemaChoice `json:"key_schema,omitempty"`
	ValueSchema *schemaChoice `json:"value_schema,omitempty"`
}

func (c *call) produce(q production) (kafkaRecord, error) {
	if err := refuseManaged(q.Topic); err != nil {
		return kafkaRecord{}, err
	}
	t, err := c.topicMetadata(q.Topic)
	if err == nil {
		err = checkPartition(t, q.Partition)
	}
	if err != nil {
		return kafkaRecord{}, err
	}
	r := &kgo.Record{Topic: q.Topic, Partition: -1, Key: q.Key.bytes(), Value: q.Value.bytes()}
	for _, h := range q.Headers {
		r.Headers = append(r.Headers, kgo.RecordHeader{Key: h.Key, Value: h.Value.bytes()})
	}
	keyWarning, keyErr := c.encode(r, schemas.Key, q.KeySchema)
	valueWarning, valueErr := c.encode(r, schemas.Value, q.ValueSchema)
	if err := cmp.Or(keyErr, valueErr); err != nil {
		return kafkaRecord{}, err
	}
	if q.Queue != "" { // after encoding, because the mark covers the bytes
		queue.Address(r, q.Queue)
	}
	options := []kgo.Opt{
		kgo.ProducerLinger(0), kgo.RecordRetries(3), kgo.ProducerBatchMaxBytes(largeBodyBytes),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.RecordPartitioner(new(pipeline.Placer)),
	}
	if q.Partition != nil {
		r.Partition = *q.Partition
	}
	producer, err := c.newClient(c, options...)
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
		written := preview(c.decoder(q.Topic).View(r))
		written.Key.warn(keyWarning)
		written.Value.warn(valueWarning)
		return written, err
	case <-c.Done(): // an idempotent producer does not abandon a batch in flight
		return kafkaRecord{}, c.Err()
	}
}
