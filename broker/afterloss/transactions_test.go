package afterloss

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"sluice/broker/backend"
	"sluice/broker/config"
	"sluice/broker/coordinator/txn"
	"sluice/broker/peer/noderpc"
	"sluice/broker/txnflow"
	"sluice/protocol/ext/losswire"
	"sluice/protocol/ext/mirror"
	"sluice/protocol/logrecord"
	"sluice/protocol/record"
	"sluice/protocol/uuid"
	"sluice/replication/metadata"
	"sluice/replication/partition"
	"sluice/storage/producer"
)

const self, producerID = 1, 7

// A bench is a broker that has just taken over t-0, in which a transaction is open. Brokers 2 and 3
// are the coordinators.
type bench struct {
	*Transactions
	backend.Replica // only the methods below are called
	image           *metadata.Image
	state           producer.State
	notLeading      error
	markers         []string
	catchUp         func() error
	// answer is that of broker 2. Broker 3 has no producer.
	answer func() (result[losswire.Producer], error)
}

func newBench(t *testing.T, records ...logrecord.ClusterRecord) *bench {
	b := &bench{state: producer.State{ProducerID: producerID, ProducerEpoch: 5, CoordinatorEpoch: -1, CurrentTxnFirstOffset: 10}, catchUp: func() error { return nil }}
	b.answer = func() (result[losswire.Producer], error) { return result[losswire.Producer]{}, nil }
	led := func(topic byte, index, leader int32) *logrecord.PartitionRecord {
		return &logrecord.PartitionRecord{
			TopicID: uuid.UUID{topic}, PartitionID: index, Replicas: []int32{leader}, ISR: []int32{leader}, Leader: leader, LeaderEpoch: 3,
			Directories: []uuid.UUID{metadata.DirectoryUnassigned},
		}
	}
	m := metadata.NewMachine(metadata.Settings{})
	for _, r := range append([]logrecord.ClusterRecord{
		&logrecord.TopicRecord{Name: "t", TopicID: uuid.UUID{1}}, led(1, 0, self),
		&logrecord.TopicRecord{Name: txn.Topic, TopicID: uuid.UUID{2}}, led(2, 0, 2), led(2, 1, 3),
	}, records...) {
		if err := m.Replay(m.NextOffset(), r); err != nil {
			t.Fatal(err)
		}
	}
	m.Publish(metadata.NoBroker)
	b.image = m.Image()
	markers := &txnflow.MarkerWriter{NodeID: self, Replicas: replicas{only: b}, Image: func() *metadata.Image { return b.image }, NowMs: func() int64 { return 0 }, Log: zap.NewNop()}
	b.Transactions = NewTransactions(TransactionOptions{
		Markers: markers, Brokers: b, Config: func() *config.Broker { return new(config.Broker) }, CatchUp: func(context.Context) error { return b.catchUp() },
	})
	b.takeOver()
	return b
}

func (b *bench) takeOver() {
	d := &metadata.Delta{Next: b.image}
	for topic := range b.image.Topics() {
		d.TopicsCreated = append(d.TopicsCreated, topic)
	}
	b.Apply(d)
}

type replicas struct {
	backend.Replicas
	only backend.Replica
}

func (r replicas) Get(string, int32) (backend.Replica, error) { return r.only, nil }

func (b *bench) LogStartOffset() int64 { return 0 }
func (b *bench) TopicID() uuid.UUID    { return uuid.UUID{1} }
func (b *bench) ActiveProducers(int64) ([]producer.State, error) {
	return []producer.State{b.state}, nil
}

func (b *bench) EndOffsetForEpoch(_, _ record.LeaderEpoch) (partition.EpochEnd, error) {
	return partition.EpochEnd{EndOffset: 20}, b.notLeading
}

func (b *bench) OpenTransaction(record.ProducerID, record.ProducerEpoch, int32) (bool, int64, record.LeaderEpoch, error) {
	return true, 20, 3, nil
}

func (b *bench) AppendMarker(batch record.Batch, _ partition.AppendQuery, _ int16, _ int64) (partition.AppendResult, error) {
	b.markers = append(b.markers, fmt.Sprint("epoch ", batch.ProducerEpoch()))
	b.state = producer.State{ProducerID: producerID, ProducerEpoch: batch.ProducerEpoch(), LastSequence: record.NoSequence, CurrentTxnFirstOffset: -1}
	return partition.AppendResult{HighWatermark: 1}, nil
}

func (b *bench) Request(_ context.Context, to metadata.BrokerID, _ kmsg.Request) (kmsg.Response, error) {
	var r result[losswire.Producer]
	var err error
	if to == 2 {
		r, err = b.answer()
	}
	payload, _ := json.Marshal(r)
	return &noderpc.Response{Payload: payload}, err
}

// step runs a step, and checks the markers so far and whether the producer's writes would still wait.
func (b *bench) step(t *testing.T, wantMarkers string, wantUnchecked bool) {
	t.Helper()
	if _, err := b.Step(t.Context()); err != nil {
		t.Fatal(err)
	}
	if unchecked := b.Unchecked("t", 0, producerID); fmt.Sprint(b.markers) != wantMarkers || unchecked != wantUnchecked {
		t.Fatalf("markers %v and unchecked %v, want %v and %v", b.markers, unchecked, wantMarkers, wantUnchecked)
	}
}

func answers(r result[losswire.Producer], err error) func() (result[losswire.Producer], error) {
	return func() (result[losswire.Producer], error) { return r, err }
}

var live = result[losswire.Producer]{Found: []losswire.Producer{{ID: producerID, Epoch: 5, Ongoing: losswire.Partitions{"t": {0}}}}}

func TestTransactions_AbortsWhatEveryCoordinatorDenies(t *testing.T) {
	newBench(t).step(t, "[epoch 5]", false)
}

func TestTransactions_SilenceIsNoDenial(t *testing.T) {
	for name, test := range map[string]struct {
		answer    func() (result[losswire.Producer], error)
		asksAgain bool
	}{
		"an unreachable coordinator":    {answers(result[losswire.Producer]{}, errors.New("refused")), true},
		"one that is loading":           {answers(result[losswire.Producer]{Partial: true}, nil), true},
		"Kafka":                         {answers(result[losswire.Producer]{}, kerr.UnsupportedVersion), false},
		"one that refuses this broker":  {answers(result[losswire.Producer]{}, kerr.ClusterAuthorizationFailed), false},
		"a silent one beside the right": {answers(result[losswire.Producer]{Found: live.Found, Partial: true}, nil), false},
	} {
		t.Run(name, func(t *testing.T) {
			b := newBench(t)
			b.answer = test.answer
			b.step(t, "[]", test.asksAgain)
			if b.Unchecked("t", 0, producerID+1) {
				t.Error("a new producer would wait")
			}
		})
	}
}

func TestTransactions_ADeposedCoordinatorEndsNothing(t *testing.T) {
	b := newBench(t)
	b.catchUp = func() error { return context.DeadlineExceeded }
	b.step(t, "[]", true)
	b.catchUp = func() error {
		b.answer = answers(live, nil)
		return nil
	}
	b.step(t, "[]", false)
}

func TestTransactions_ATransactionThatEndsDuringTheCheckIsLeftAlone(t *testing.T) {
	b := newBench(t)
	b.answer = func() (result[losswire.Producer], error) {
		b.state.CurrentTxnFirstOffset++ // the producer's next one
		return result[losswire.Producer]{Found: []losswire.Producer{{ID: producerID, Epoch: 5}}}, nil
	}
	b.step(t, "[]", true)
}

func TestTransactions_AMoveDuringTheCheckRepeatsIt(t *testing.T) {
	b := newBench(t)
	b.answer = func() (result[losswire.Producer], error) {
		b.takeOver()
		return live, nil
	}
	b.step(t, "[]", true)
}

func TestTransactions_WaitsForTheReplicaToLead(t *testing.T) {
	b := newBench(t)
	b.notLeading = new(partition.NotLeader)
	b.step(t, "[]", true)
	b.notLeading = nil
	b.step(t, "[epoch 5]", false)
}

func TestTransactions_LeavesAMirrorsCopyAlone(t *testing.T) {
	mark := &logrecord.ConfigRecord{ResourceType: int8(metadata.TopicResource), ResourceName: "t", Name: mirror.MarkKey, Value: new("standby")}
	newBench(t, mark).step(t, "[]", false)
}

// Otherwise any client could fence a transactional producer, by writing its ID to a topic of its own.
func TestTransactions_ReportsOnlyTransactionalProducers(t *testing.T) {
	b := newBench(t)
	b.state.CurrentTxnFirstOffset = -1
	b.answer = func() (result[losswire.Producer], error) {
		t.Error("the coordinator is asked")
		return live, nil
	}
	b.step(t, "[]", false)
}

func TestTransactions_AWriteWaitsForOneAttempt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		b.answer = answers(result[losswire.Producer]{Partial: true}, nil)
		released := make(chan struct{}, 3)
		want := func(count int) {
			t.Helper()
			synctest.Wait()
			if len(released) != count {
				t.Fatalf("%d writes are released, want %d", len(released), count)
			}
		}
		write := func() { b.Await(func() { released <- struct{}{} }) }
		write()
		want(0)
		b.step(t, "[]", true)
		want(1)
		write()
		b.End()
		write()
		want(3)
	})
}

func TestTransactions_WarnOnceOfACommitThatMayIncludeAnotherTransaction(t *testing.T) {
	for name, c := range map[string]struct {
		restored bool
		want     int
	}{"after a loss": {true, 1}, "otherwise": {false, 0}} {
		t.Run(name, func(t *testing.T) {
			b := newBench(t)
			core, logged := observer.New(zap.WarnLevel)
			b.o.Markers.Log = zap.New(core)
			ending := losswire.Producer{ID: producerID, Epoch: 5, Ending: losswire.Partitions{"t": {0}}, Restored: c.restored}
			b.answer = answers(result[losswire.Producer]{Found: []losswire.Producer{ending}}, nil)
			b.step(t, "[]", true)
			b.step(t, "[]", true)
			if logged.Len() != c.want {
				t.Errorf("%d warnings, want %d", logged.Len(), c.want)
			}
		})
	}
}
