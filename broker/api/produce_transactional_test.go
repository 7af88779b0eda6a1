package api_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/backend"
	"sluice/broker/coordinator/machine"
	"sluice/broker/coordinator/txn"
	"sluice/protocol/logrecord"
	"sluice/replication/metadata"
	"sluice/replication/partition"
)

// loadingOnce is a transaction coordinator that is still loading at the first request.
type loadingOnce struct {
	backend.Transactions
	machine *txn.Machine
	asked   int
}

func (l *loadingOnce) Submit(_ int32, op func(*txn.Machine, int64) (machine.Effects, error), done func(error)) {
	if l.asked++; l.asked == 1 {
		done(kerr.CoordinatorLoadInProgress)
		return
	}
	_, err := op(l.machine, nowMs())
	done(err)
}

// withOpenTransaction returns a coordinator in which producer 5 has added t-0 to a transaction.
func withOpenTransaction(t *testing.T, id string) *txn.Machine {
	m := txn.New(func() *txn.Config { return &txn.Config{MaxTimeoutMs: 60_000} })
	replay := func(e machine.Effects, err error) {
		if err != nil {
			t.Fatal(err)
		}
		for _, r := range e.Records {
			m.Replay(0, machine.NoProducer, r)
		}
	}
	replay(m.InitProducerID(nowMs(), txn.InitRequest{TransactionalID: id, TimeoutMs: 60_000, NewProducerID: 5}, 1))
	replay(m.AddPartitions(nowMs(), txn.AddRequest{
		TransactionalID: id, Producer: machine.Producer{ID: 5}, Partitions: []txn.TopicPartitions{{Topic: "t", Partitions: []int32{0}}},
	}))
	return m
}

// slowCoordinator completes each operation after a delay, or at once if that is 0.
type slowCoordinator struct {
	backend.Transactions
	machine *txn.Machine
	delay   time.Duration
}

func (s slowCoordinator) Submit(_ int32, op func(*txn.Machine, int64) (machine.Effects, error), done func(error)) {
	_, err := op(s.machine, nowMs())
	if s.delay == 0 {
		done(err)
		return
	}
	time.AfterFunc(s.delay, func() { done(err) })
}

func TestTransactions_AwaitReplicationWithoutTheirFrames(t *testing.T) {
	produce := func() kmsg.Request { return transactionalProduce(t, sequenced(5, 0, 0)) }
	verify := func() kmsg.Request {
		return &kmsg.AddPartitionsToTxnRequest{Version: 4, Transactions: []kmsg.AddPartitionsToTxnRequestTransaction{{
			TransactionalID: "id", ProducerID: 5, Topics: []kmsg.AddPartitionsToTxnRequestTransactionTopic{{Topic: "t", Partitions: []int32{0}}},
		}}}
	}
	for name, test := range map[string]struct {
		request func() kmsg.Request
		delay   time.Duration
	}{
		"Produce, verified at once": {produce, 0},
		"Produce, verified later":   {produce, time.Millisecond},
		"AddPartitionsToTxn":        {verify, time.Second},
	} {
		world(t, nil, func(w *partitionsWorld) {
			w.createFollowed(1) // its follower never fetches
			w.handlers.Transactions = slowCoordinator{machine: withOpenTransaction(t, "id"), delay: test.delay}
			c, request := w.dial(), test.request()
			c.send(request)
			w.pass(100 * time.Millisecond)
			if held, _ := w.server.QueuedBytes(); held != 0 { // an early response would be unsent, and count too
				t.Errorf("%s holds %d bytes", name, held)
			}
			await[kmsg.Response](c, request)
		})
	}
}

// A client pipelines writes, and verification of the first fails, as while its coordinator moves. The
// second must not be appended before it, or every retry of the first would be out of order. It must
// get a retriable error, because librdkafka fails the transaction on OUT_OF_ORDER_SEQUENCE_NUMBER.
func TestProduce_TransactionBeginsWithItsFirstBatch(t *testing.T) {
	type step struct {
		sequence int32
		want     error
	}
	for name, steps := range map[string][]step{
		"retries in order": {{0, kerr.NotEnoughReplicas}, {1, kerr.NotEnoughReplicas}, {0, nil}, {1, nil}},
		// The broker then takes the first for given up, and only the log stops the second.
		"the second is retried first": {
			{0, kerr.NotEnoughReplicas}, {1, kerr.NotEnoughReplicas}, {1, kerr.OutOfOrderSequenceNumber}, {0, nil}, {1, nil},
		},
		"a gap after the retry": {{0, kerr.NotEnoughReplicas}, {0, nil}, {2, kerr.OutOfOrderSequenceNumber}, {1, nil}},
	} {
		t.Run(name, func(t *testing.T) {
			world(t, nil, func(w *partitionsWorld) {
				w.create("t", 1)
				id := "id"
				w.handlers.Transactions = &loadingOnce{machine: withOpenTransaction(t, id)}
				c := w.dial()
				for _, step := range steps {
					options := sequenced(5, 0, step.sequence)
					options.Transactional = true
					q := produceRequest(11, -1, "t", buildBatch(w.t, options, "v"))
					q.TransactionID = &id
					err := kerr.ErrorForCode(ask[*kmsg.ProduceResponse](c, q).Topics[0].Partitions[0].ErrorCode)
					if !errors.Is(err, step.want) {
						w.t.Errorf("sequence %d: %v, want %v", step.sequence, err, step.want)
					}
				}
			})
		})
	}
}

// lateCoordinator is a remote transaction coordinator that knows only partition 0 so far.
type lateCoordinator struct{}

func (lateCoordinator) Request(_ context.Context, _ metadata.BrokerID, request kmsg.Request) (kmsg.Response, error) {
	asked := request.(*kmsg.AddPartitionsToTxnRequest).Transactions[0]
	answer := kmsg.NewAddPartitionsToTxnResponseTransaction()
	for _, t := range asked.Topics {
		topic := kmsg.AddPartitionsToTxnResponseTransactionTopic{Topic: t.Topic}
		for _, p := range t.Partitions {
			code := kerr.OperationNotAttempted.Code
			if p > 0 {
				code = kerr.UnknownTopicOrPartition.Code
			}
			topic.Partitions = append(topic.Partitions, kmsg.AddPartitionsToTxnResponseTransactionTopicPartition{Partition: p, ErrorCode: code})
		}
		answer.Topics = append(answer.Topics, topic)
	}
	response := kmsg.NewPtrAddPartitionsToTxnResponse()
	response.Transactions = append(response.Transactions, answer)
	return response, nil
}

// A partition led here exists, even if the coordinator does not know it yet. Clients abort on
// OPERATION_NOT_ATTEMPTED, but retry on NOT_ENOUGH_REPLICAS.
func TestProduce_PartitionUnknownToCoordinator(t *testing.T) {
	world(t, nil, func(w *partitionsWorld) {
		w.create("t", 2)
		w.create(txn.Topic, 1)
		moved := logrecord.NewPartitionChangeRecord()
		moved.TopicID, moved.PartitionID, moved.Leader = w.topicIDs[txn.Topic], 0, 2
		w.apply(moved)
		w.handlers.Peers = lateCoordinator{}
		id := "id"
		c := w.dial()
		for _, version := range []int16{11, 12} { // one for each transaction version
			options := sequenced(5, 0, 0)
			options.Transactional = true
			q := produceRequest(version, -1, "t", buildBatch(t, options, "v"), buildBatch(t, options, "v"))
			q.TransactionID = &id
			for _, p := range ask[*kmsg.ProduceResponse](c, q).Topics[0].Partitions {
				if p.ErrorCode != kerr.NotEnoughReplicas.Code {
					t.Errorf("version %d, partition %d: %v, want %v", version, p.Partition, kerr.ErrorForCode(p.ErrorCode), kerr.NotEnoughReplicas)
				}
			}
		}
	})
}

func TestProduce_HoldsLimitedRecompressedBatches(t *testing.T) {
	const partitions = 50
	world(t, map[string]string{"transaction.partition.verification.enable": "false"}, func(w *partitionsWorld) {
		w.create("t", partitions, "compression.type", "lz4")
		options := sequenced(5, 0, 0)
		options.Transactional = true
		batches := inflating(t, options, partitions)
		for _, want := range []int{34, 16} { // 32 MiB, and the rest with the retry
			q := produceRequest(11, -1, "t", batches...)
			q.TransactionID = new("id")
			appended := 0
			for _, p := range ask[*kmsg.ProduceResponse](w.dial(), q).Topics[0].Partitions {
				if p.ErrorCode == 0 {
					appended++
					batches[p.Partition] = nil
				} else if p.ErrorCode != kerr.NotEnoughReplicas.Code {
					t.Fatalf("partition %d: error %d", p.Partition, p.ErrorCode)
				}
			}
			if appended != want {
				t.Fatalf("%d batches were appended, want %d", appended, want)
			}
		}
	})
}

// transactionalProduce returns a request of transaction version 1, with a batch for each partition of t.
func transactionalProduce(t *testing.T, partitions ...batchOptions) *kmsg.ProduceRequest {
	var batches [][]byte
	for _, options := range partitions {
		options.Transactional = true
		batches = append(batches, buildBatch(t, options, "v"))
	}
	q := produceRequest(11, -1, "t", batches...)
	q.TransactionID = new("id")
	return q
}

func TestProduce_OneVerificationCoversNoSecondProducer(t *testing.T) {
	world(t, nil, func(w *partitionsWorld) {
		w.create("t", 2)
		w.handlers.Transactions = slowCoordinator{machine: withOpenTransaction(t, "id")}
		q := transactionalProduce(t, sequenced(5, 0, 0), sequenced(6, 0, 0))
		q.Version = 12 // adds both partitions to the transaction of producer 5
		for _, p := range ask[*kmsg.ProduceResponse](w.dial(), q).Topics[0].Partitions {
			if p.ErrorCode != kerr.InvalidProducerIDMapping.Code {
				t.Errorf("partition %d: error %d", p.Partition, p.ErrorCode)
			}
		}
	})
}

func TestProduce_AMarkerOvertakesTheVerification(t *testing.T) {
	world(t, nil, func(w *partitionsWorld) {
		w.create("t", 1)
		w.handlers.Transactions = slowCoordinator{machine: withOpenTransaction(t, "id"), delay: 10 * time.Millisecond}
		replica, err := w.set.Get("t", 0)
		if err != nil {
			t.Fatal(err)
		}
		c, q := w.dial(), transactionalProduce(t, sequenced(5, 0, 0))
		c.send(q)
		w.pass(5 * time.Millisecond)
		if _, err := replica.AppendMarker(endMarker(t, 5, withAbort), partition.AppendQuery{}, 0, nowMs()); err != nil {
			t.Fatal(err)
		}
		if code := await[*kmsg.ProduceResponse](c, q).Topics[0].Partitions[0].ErrorCode; code != kerr.InvalidTxnState.Code {
			t.Errorf("error %d; the last stable offset is %d", code, replica.LastStableOffset())
		}
	})
}

// The third batch arrives when the first has opened the transaction, and the second is still held.
func TestProduce_NoBatchOvertakesAHeldOne(t *testing.T) {
	world(t, nil, func(w *partitionsWorld) {
		w.create("t", 1)
		w.handlers.Transactions = slowCoordinator{machine: withOpenTransaction(t, "id"), delay: 10 * time.Millisecond}
		var connections []*client
		var sent []*kmsg.ProduceRequest
		for sequence := range int32(3) {
			c, q := w.dial(), transactionalProduce(t, sequenced(5, 0, sequence))
			c.send(q)
			connections = append(connections, c)
			sent = append(sent, q)
			w.pass(6 * time.Millisecond)
		}
		for sequence, q := range sent {
			c := connections[sequence]
			if code := await[*kmsg.ProduceResponse](c, q).Topics[0].Partitions[0].ErrorCode; code != 0 {
				t.Errorf("sequence %d: %v", sequence, kerr.ErrorForCode(code))
			}
		}
	})
}
