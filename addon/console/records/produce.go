package records

import (
	"cmp"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/addon/console/call"
	"sluice/addon/console/subjects"
	"sluice/addon/records/pipeline"
	"sluice/addon/registry/schemas"
	"sluice/client/queue"
)

type production struct {
	call.TopicName
	Partition *int32 `json:"partition,omitempty" doc:"By default the key decides, as in the Java client."`
	Queue     string `json:"queue,omitempty" doc:"Of the queues on the topic, only this one takes the record, as after a redrive."`
	RecordContent
	KeySchema   *subjects.SchemaChoice `json:"key_schema,omitempty"`
	ValueSchema *subjects.SchemaChoice `json:"value_schema,omitempty"`
}

func produce(c *call.Call, q production) (KafkaRecord, error) {
	if err := call.RefuseManaged(q.Topic); err != nil {
		return KafkaRecord{}, err
	}
	if q.lacksBytes() {
		return KafkaRecord{}, call.BadRequest("A key or value needs the field base64, unless it is null.")
	}
	t, err := c.TopicMetadata(q.Topic)
	if err == nil {
		err = checkPartition(t, q.Partition)
	}
	if err != nil {
		return KafkaRecord{}, err
	}
	r := &kgo.Record{Topic: q.Topic, Partition: -1, Key: q.Key.bytes(), Value: q.Value.bytes()}
	for _, h := range q.Headers {
		r.Headers = append(r.Headers, kgo.RecordHeader{Key: h.Key, Value: h.Value.bytes()})
	}
	keyWarning, keyErr := subjects.Encode(c, r, schemas.Key, q.KeySchema)
	valueWarning, valueErr := subjects.Encode(c, r, schemas.Value, q.ValueSchema)
	if err := cmp.Or(keyErr, valueErr); err != nil {
		return KafkaRecord{}, err
	}
	if q.Queue != "" { // after encoding, because the mark covers the bytes
		queue.Address(r, q.Queue)
	}
	options := []kgo.Opt{
		kgo.ProducerLinger(0), kgo.RecordRetries(3), kgo.ProducerBatchMaxBytes(call.LargeBodyBytes),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.RecordPartitioner(new(pipeline.Placer)),
	}
	if q.Partition != nil {
		r.Partition = *q.Partition
	}
	producer, err := c.NewClient(c, options...)
	if err != nil {
		return KafkaRecord{}, err
	}
	defer producer.Close()
	done := make(chan error, 1)
	producer.Produce(c, r, func(_ *kgo.Record, err error) { done <- err })
	select {
	case err := <-done:
		if r.Key == nil && errors.Is(err, kerr.InvalidRecord) {
			err = call.Explain(err, "The broker rejected the record. On a compacted topic, a record needs a key.")
		}
		written := preview(subjects.Decoder(c, q.Topic).View(r))
		written.Key.warn(keyWarning)
		written.Value.warn(valueWarning)
		return written, err
	case <-c.Done(): // an idempotent producer does not abandon a batch in flight
		return KafkaRecord{}, c.Err()
	}
}
