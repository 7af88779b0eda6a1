package txnflow

import (
	"cmp"
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/backend"
	"sluice/broker/config"
	"sluice/broker/coordinator/machine"
	"sluice/broker/coordinator/txn"
	"sluice/protocol/record"
)

// join returns the result of Join for t-0 and producer 5. coordinator is the broker that has the transaction.
func join(t *testing.T, coordinator int32, local backend.Transactions, remote backend.Peers, transactionVersion int16) error {
	r := &Router{
		NodeID: thisBroker, Image: imageWith(t, txn.Topic, coordinator), JoinFailed: func(string) {},
		Config: func() *config.Broker { return new(config.Broker) },
		Local:  func() backend.Transactions { return local },
		Peers:  func() backend.Peers { return remote },
	}
	p, result := &Participant{Topic: "t"}, make(chan error, 1)
	r.Join("id", machine.Producer{ID: 5}, Participants{p}, transactionVersion, func(err error) { result <- cmp.Or(err, p.Err) })
	return <-result
}

func TestJoin_FailsWithoutTheCoordinatorsResult(t *testing.T) {
	for name, response := range map[string]kmsg.Response{"unreachable": nil, "omitted": new(kmsg.AddPartitionsToTxnResponse)} {
		for _, version := range []int16{0, record.TransactionsV2} {
			if err := join(t, otherBroker, nil, &peer{response: response}, version); !errors.Is(err, kerr.CoordinatorNotAvailable) {
				t.Errorf("%s, version %d: %v", name, version, err)
			}
		}
	}
}

func TestJoin_CreatesOnlyAMissingTopic(t *testing.T) {
	for _, test := range []struct {
		topic   string
		err     error
		creates bool
	}{{"t", kerr.NotCoordinator, true}, {"t", nil, false}, {txn.Topic, kerr.NotCoordinator, false}} {
		created, result := false, make(chan error, 1)
		r := &Router{Image: imageWith(t, test.topic, thisBroker), CreateTopic: func() error {
			created = true
			return nil
		}}
		r.creatingTopic(func(err error) { result <- err })(test.err)
		if err := <-result; created != test.creates || !errors.Is(err, test.err) {
			t.Errorf("%+v: created: %t, error: %v", test, created, err)
		}
	}
}

func TestJoin_OnlyVerifiesBeforeVersion2(t *testing.T) {
	for version, wantVerifyOnly := range map[int16]bool{0: true, record.TransactionsV2: false} {
		coordinator := new(peer)
		_ = join(t, otherBroker, nil, coordinator, version)
		if got := coordinator.asked.(*kmsg.AddPartitionsToTxnRequest).Transactions[0].VerifyOnly; got != wantVerifyOnly {
			t.Errorf("version %d: VerifyOnly is %t", version, got)
		}
	}
}

// deposedCoordinator still serves its state, but can commit no record.
type deposedCoordinator struct {
	backend.Transactions
	machine *txn.Machine
}

func (d deposedCoordinator) Submit(_ int32, op func(*txn.Machine, int64) (machine.Effects, error), done func(error)) {
	effects, err := op(d.machine, 0)
	if len(effects.Records) > 0 {
		err = kerr.NotCoordinator
	}
	done(err)
}

// The producer may have added the partition on the new coordinator.
func TestJoin_ADeposedCoordinatorRejectsNothing(t *testing.T) {
	m := txn.New(func() *txn.Config { return &txn.Config{MaxTimeoutMs: 1000} })
	effects, err := m.InitProducerID(0, txn.InitRequest{TransactionalID: "id", TimeoutMs: 1000, NewProducerID: 5}, 1)
	if err != nil {
		t.Fatal(err)
	}
	m.Replay(0, machine.NoProducer, effects.Records[0])
	if err := join(t, thisBroker, deposedCoordinator{machine: m}, nil, 0); !errors.Is(err, kerr.NotCoordinator) {
		t.Errorf("%v, want NOT_COORDINATOR", err)
	}
}
