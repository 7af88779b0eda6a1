package tests

import (
	"context"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"sluice/broker/assembly/broker"
	"sluice/broker/brokertest"
	"sluice/broker/coordinator/txn"
	"sluice/protocol/record"
)

// A request with two producers is rejected whole, a write to a partition outside the transaction
// gets the reason, and an impossible producer id fences no producer. The coordinator's error takes
// precedence over others.
func TestTransactions_Refused(t *testing.T) {
	t.Parallel()
	b := brokertest.StartOnLoopback(t, 1, broker.Config{Overrides: map[string]string{"transaction.state.log.num.partitions": "50"}})
	cl := b.Client(kgo.MaxVersions(kversion.V2_8_0())) // before transaction version 2
	ctx, cancel := context.WithTimeout(context.Background(), 60*time.Second)
	defer cancel()
	if _, err := kadm.NewClient(cl).CreateTopic(ctx, 2, 1, nil, "t"); err != nil {
		t.Fatal(err)
	}
	id := "id"
	producer := initProducer(ctx, t, cl, id)

	writeTo := func(name string, acks int16, writers ...producerIdentity) []kmsg.ProduceResponseTopicPartition {
		t.Helper()
		topic := kmsg.NewProduceRequestTopic()
		topic.Topic = name
		for i, w := range writers {
			batch, err := record.NewBuilder(record.BuilderOptions{
				ProducerID: w.id, ProducerEpoch: w.epoch, Transactional: true, LeaderEpoch: record.NoLeaderEpoch,
			}).Add(record.Record{TimestampMs: time.Now().UnixMilli(), Value: []byte("x")}).Build()
			if err != nil {
				t.Fatal(err)
			}
			topic.Partitions = append(topic.Partitions, kmsg.ProduceRequestTopicPartition{Partition: int32(i), Records: batch})
		}
		r := kmsg.NewPtrProduceRequest()
		r.Acks, r.TimeoutMillis, r.TransactionID = acks, 30_000, &id
		r.Topics = append(r.Topics, topic)
		response, err := r.RequestWith(ctx, cl)
		if err != nil {
			t.Fatal(err)
		}
		return response.Topics[0].Partitions
	}
	write := func(writers ...producerIdentity) []kmsg.ProduceResponseTopicPartition {
		return writeTo("t", -1, writers...)
	}
	refused := func(answers []kmsg.ProduceResponseTopicPartition, code *kerr.Error, message string) {
		t.Helper()
		for _, a := range answers {
			if a.ErrorCode != code.Code || a.ErrorMessage == nil || *a.ErrorMessage != message {
				t.Errorf("partition %d: %v %v, want %v %q", a.Partition, kerr.ErrorForCode(a.ErrorCode), a.ErrorMessage, code, message)
			}
		}
	}
	next := producerIdentity{producer.id, producer.epoch + 1}
	refused(write(producer, next), kerr.InvalidProducerIDMapping, "Transactional records contained more than one producer ID")
	const notAdded = "Partition was not added to the transaction"
	refused(write(producer), kerr.InvalidTxnState, notAdded)
	refused(writeTo("t", 5, producer), kerr.InvalidTxnState, notAdded)
	refused(writeTo(txn.Topic, -1, producer), kerr.InvalidTxnState, notAdded)
	if a := write(producerIdentity{record.NoProducerID, record.NoProducerEpoch})[0]; a.ErrorCode != 0 {
		t.Errorf("a transactional batch without a producer: %v", kerr.ErrorForCode(a.ErrorCode))
	}

	// A marker in the coordinator's own log has no effect.
	topic := kmsg.NewWriteTxnMarkersRequestMarkerTopic()
	topic.Topic = txn.Topic
	for p := range int32(50) {
		topic.Partitions = append(topic.Partitions, p)
	}
	marker := kmsg.NewWriteTxnMarkersRequestMarker()
	marker.ProducerID, marker.ProducerEpoch, marker.Committed, marker.Topics = int64(producer.id), int16(producer.epoch), true, append(marker.Topics, topic)
	markers := kmsg.NewPtrWriteTxnMarkersRequest()
	markers.Markers = append(markers.Markers, marker)
	answer, err := markers.RequestWith(ctx, cl)
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range answer.Markers[0].Topics[0].Partitions {
		if p.ErrorCode != 0 {
			t.Errorf("marker for partition %d: %v", p.Partition, kerr.ErrorForCode(p.ErrorCode))
		}
	}

	r := kmsg.NewPtrInitProducerIDRequest()
	r.TransactionalID, r.TransactionTimeoutMillis, r.ProducerID, r.ProducerEpoch = &id, 60_000, -5, int16(producer.epoch)
	if answer, err := r.RequestWith(ctx, cl); err != nil || answer.ErrorCode != kerr.ProducerFenced.Code {
		t.Errorf("a producer id of -5: %+v, %v", answer, err)
	}
	if again := initProducer(ctx, t, cl, id); again != next {
		t.Errorf("%+v comes after %+v", again, producer)
	}
}
