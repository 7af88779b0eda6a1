package tests

import (
	"context"
	"fmt"
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/brokertest"
	"sluice/protocol/frame"
	"sluice/protocol/record"
)

// pipelined sends requests back to back on a new connection and returns the responses.
func pipelined(c *brokertest.Separate, node int, requests ...kmsg.Request) []kmsg.Response {
	c.Helper()
	conn := c.Dial(c.Nodes[node].Address())
	c.Must(conn.SetDeadline(time.Now().Add(time.Minute)))
	var all []byte
	for i, r := range requests {
		b := frame.AppendRequestHeader(make([]byte, frame.LengthBytes), frame.RequestHeader{Key: r.Key(), Version: r.GetVersion(), CorrelationID: int32(i)})
		all = append(all, frame.PutLength(r.AppendTo(b))...)
	}
	c.Must(conn.Write(all))
	responses := make([]kmsg.Response, len(requests))
	for i, r := range requests {
		responses[i] = readResponse(c, conn, r, int32(i))
	}
	return responses
}

func readResponse(c *brokertest.Separate, conn net.Conn, r kmsg.Request, correlationID int32) kmsg.Response {
	c.Helper()
	var length [frame.LengthBytes]byte
	c.Must(io.ReadFull(conn, length[:]))
	n, err := frame.Length(length[:], 1<<20)
	c.Must(err)
	body := make([]byte, n)
	c.Must(io.ReadFull(conn, body))
	got, body, err := frame.ParseResponseHeader(body, r.Key(), r.GetVersion())
	if err != nil || got != correlationID {
		c.Fatalf("answer to request %d, want %d: %v", got, correlationID, err)
	}
	response := r.ResponseKind()
	response.SetVersion(r.GetVersion())
	c.Must(response.ReadFrom(body))
	return response
}

// Pipelined transactional writes keep their order, although only some wait for the remote coordinator.
func TestThreeNodes_PipelinedTransaction(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := threeNodes(t)
		c.StartNodes()
		ctx, cancel := context.WithTimeout(context.Background(), 60*time.Second)
		defer cancel()
		cl := c.Client()

		id, coordinator := "", int32(1)
		for i := 0; coordinator == 1; i++ { // not node 1, which leads the partitions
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
		brokertest.Until(t, "node 1 serves the partitions", func(ctx context.Context) (bool, error) {
			ends, err := c.Admin.ListEndOffsets(ctx, "t")
			return ends.Error() == nil && len(ends["t"]) == partitions, err
		})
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
		responses := append(pipelined(c, 1, requests[0]), pipelined(c, 1, requests[1:]...)...)
		for i, r := range responses {
			for _, p := range r.(*kmsg.ProduceResponse).Topics[0].Partitions {
				if err := kerr.ErrorForCode(p.ErrorCode); err != nil || p.Partition == 0 && p.BaseOffset != int64(i) {
					t.Errorf("write %d to partition %d: offset %d, %v", i, p.Partition, p.BaseOffset, err)
				}
			}
		}
	})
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
