package broker_test

import (
	"context"
	"fmt"
	"io"
	"net"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/frame"
	"sluice/protocol/record"
)

// pipelined sends requests back to back on a new connection and returns the responses.
func (c *threeNodes) pipelined(ctx context.Context, node int32, requests ...kmsg.Request) []kmsg.Response {
	c.t.Helper()
	conn, err := c.network.DialContext(ctx, "tcp", fmt.Sprintf("node%d:9092", node))
	if err != nil {
		c.t.Fatal(err)
	}
	defer conn.Close()
	deadline, _ := ctx.Deadline()
	if err := conn.SetDeadline(deadline); err != nil {
		c.t.Fatal(err)
	}
	var all []byte
	for i, r := range requests {
		b := frame.AppendRequestHeader(make([]byte, frame.LengthBytes), frame.RequestHeader{Key: r.Key(), Version: r.GetVersion(), CorrelationID: int32(i)})
		all = append(all, frame.PutLength(r.AppendTo(b))...)
	}
	if _, err := conn.Write(all); err != nil {
		c.t.Fatal(err)
	}
	responses := make([]kmsg.Response, len(requests))
	for i, r := range requests {
		responses[i] = c.answer(conn, r, int32(i))
	}
	return responses
}

func (c *threeNodes) answer(conn net.Conn, r kmsg.Request, correlationID int32) kmsg.Response {
	c.t.Helper()
	var length [frame.LengthBytes]byte
	if _, err := io.ReadFull(conn, length[:]); err != nil {
		c.t.Fatal(err)
	}
	n, err := frame.Length(length[:], 1<<20)
	if err != nil {
		c.t.Fatal(err)
	}
	body := make([]byte, n)
	if _, err := io.ReadFull(conn, body); err != nil {
		c.t.Fatal(err)
	}
	got, body, err := frame.ParseResponseHeader(body, r.Key(), r.GetVersion())
	if err != nil || got != correlationID {
		c.t.Fatalf("answer to request %d, want %d: %v", got, correlationID, err)
	}
	response := r.ResponseKind()
	response.SetVersion(r.GetVersion())
	if err := response.ReadFrom(body); err != nil {
		c.t.Fatal(err)
	}
	return response
}

// Pipelined transactional writes keep their order, although only some wait for the remote coordinator.
func TestThreeNodes_PipelinedTransaction(t *testing.T) {
	c := startThreeNodes(t)
	ctx, cancel := context.WithTimeout(context.Background(), 60*time.Second)
	defer cancel()
	cl := c.client()

	id, coordinator := "", int32(0)
	for i := 0; coordinator <= 1; i++ { // not node 1, which leads the partitions
		id = fmt.Sprintf("id-%d", i)
		find := kmsg.NewPtrFindCoordinatorRequest()
		find.CoordinatorType, find.CoordinatorKey, find.CoordinatorKeys = 1, id, []string{id}
		found, err := find.RequestWith(ctx, cl)
		if err != nil {
			t.Fatal(err)
		}
		if len(found.Coordinators) == 1 && found.Coordinators[0].ErrorCode == 0 {
			coordinator = found.Coordinators[0].NodeID
		}
	}
	create := kmsg.NewPtrCreateTopicsRequest()
	create.TimeoutMillis = 30_000
	topic := kmsg.NewCreateTopicsRequestTopic()
	topic.Topic, topic.NumPartitions, topic.ReplicationFactor = "t", -1, -1
	const partitions = 10
	for p := range int32(partitions) {
		topic.ReplicaAssignment = append(topic.ReplicaAssignment, kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: p, Replicas: []int32{1}})
	}
	create.Topics = append(create.Topics, topic)
	created, err := create.RequestWith(ctx, cl)
	if err != nil || created.Topics[0].ErrorCode != 0 {
		t.Fatal(err, created)
	}
	for admin := kadm.NewClient(cl); ; { // until node 1 has the metadata too
		if ends, err := admin.ListEndOffsets(ctx, "t"); err == nil && ends.Error() == nil && len(ends["t"]) == partitions {
			break
		}
		select {
		case <-ctx.Done():
			t.Fatal("the partitions are not served")
		case <-time.After(20 * time.Millisecond):
		}
	}
	producer := initProducer(ctx, t, cl, id)

	// Writes that add a partition alternate with writes that only continue the first one.
	sequences := make([]int32, partitions)
	write := func(to ...int32) kmsg.Request {
		r := kmsg.NewPtrProduceRequest()
		r.Version, r.Acks, r.TimeoutMillis, r.TransactionID = 12, -1, 30_000, &id
		topic := kmsg.NewProduceRequestTopic()
		topic.Topic = "t"
		for _, p := range to {
			b, err := record.NewBuilder(record.BuilderOptions{
				ProducerID: producer.id, ProducerEpoch: producer.epoch, BaseSequence: sequences[p], Transactional: true, LeaderEpoch: record.NoLeaderEpoch,
			}).Add(record.Record{TimestampMs: time.Now().UnixMilli(), Value: []byte("x")}).Build()
			if err != nil {
				t.Fatal(err)
			}
			sequences[p]++
			topic.Partitions = append(topic.Partitions, kmsg.ProduceRequestTopicPartition{Partition: p, Records: b})
		}
		r.Topics = append(r.Topics, topic)
		return r
	}
	requests := []kmsg.Request{write(0)}
	for p := int32(1); p < partitions; p++ {
		requests = append(requests, write(0, p), write(0))
	}
	responses := append(c.pipelined(ctx, 1, requests[0]), c.pipelined(ctx, 1, requests[1:]...)...)
	for i, r := range responses {
		for _, p := range r.(*kmsg.ProduceResponse).Topics[0].Partitions {
			if err := kerr.ErrorForCode(p.ErrorCode); err != nil || p.Partition == 0 && p.BaseOffset != int64(i) {
				t.Errorf("write %d to partition %d: offset %d, %v", i, p.Partition, p.BaseOffset, err)
			}
		}
	}
}

type producerIdentity struct {
	id    record.ProducerID
	epoch record.ProducerEpoch
}

// initProducer is InitProducerId for a transactional id.
func initProducer(ctx context.Context, t *testing.T, cl *kgo.Client, id string) producerIdentity {
	t.Helper()
	r := kmsg.NewPtrInitProducerIDRequest()
	r.TransactionalID, r.TransactionTimeoutMillis, r.ProducerID, r.ProducerEpoch = &id, 60_000, -1, -1
	given, err := r.RequestWith(ctx, cl)
	if err == nil {
		err = kerr.ErrorForCode(given.ErrorCode)
	}
	if err != nil {
		t.Fatal(err)
	}
	return producerIdentity{record.ProducerID(given.ProducerID), record.ProducerEpoch(given.ProducerEpoch)}
}
