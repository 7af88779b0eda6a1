// Package txnflow carries out the steps of a transaction that span components or brokers: it
// issues producer IDs, routes operations to the coordinator, adds partitions to transactions and
// writes markers. The state machine in package txn makes the decisions.
//
// Invariants:
//   - No producer ID is issued twice.
//   - A producer's writes reach the log in arrival order.
//   - A partition has joined a transaction only if the coordinator says so. No response is a failure.
//   - A marker counts as written only once it is committed. It is given up only if its partition is
//     deleted or a later epoch has fenced it.
//
// Package txn relies on the last two to end every transaction.
//
// ProducerIDs and the coordinator's MarkerWriter need neither the coordinator nor the handlers, so a
// node builds them first.
//
// Concurrency: Router, MarkerWriter, ProducerIDs and ProducerQueues are safe for concurrent use.
// A callback runs once, inline or on any goroutine, with no lock of this package held. It must
// not block.
package txnflow

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/broker/backend"
	"sluice/broker/config"
	"sluice/broker/coordinator/machine"
	"sluice/broker/coordinator/txn"
	"sluice/internal/clock"
	"sluice/protocol/record"
	"sluice/replication/metadata"
)

// Router takes operations to the coordinator of a transactional ID. It calls its function fields
// on every use and caches nothing.
type Router struct {
	NodeID      metadata.BrokerID
	Config      func() *config.Broker
	Image       func() *metadata.Image
	Local       func() backend.Transactions // this node's coordinator
	Peers       func() backend.Peers        // returns nil if there are no other brokers
	ProducerIDs *ProducerIDs
	NowMs       func() int64
	Clock       clock.Clock // schedules retries
	// JoinFailed is called for each partition that Join could not add or verify.
	JoinFailed func(topic string)
	// CreateTopic creates __transaction_state. It blocks, and its errors are retriable.
	CreateTopic func() error
}

// partitionFor returns the __transaction_state partition of a transactional ID. Until the topic
// exists it uses the configured partition count.
func (r *Router) partitionFor(transactionalID string) int32 {
	partitions := r.Config().TransactionStateLogNumPartitions
	if t, ok := r.Image().Topic(txn.Topic); ok {
		partitions = int32(len(t.Partitions))
	}
	return machine.PartitionFor(transactionalID, partitions)
}

// Submit runs op on the local state machine for a transactional ID. done receives the error to
// return to the client.
func (r *Router) Submit(transactionalID string, op func(m *txn.Machine, nowMs int64) (machine.Effects, error), done func(error)) {
	r.Local().Submit(r.partitionFor(transactionalID), op, func(err error) { done(machine.OperationError(err)) })
}

// Park is Submit for an operation that ends with a txn.Outcome. op first runs with
// record.NoProducerID, and again with a new ID if it returns txn.ErrNeedProducerID.
func (r *Router) Park(transactionalID string, op func(m *txn.Machine, nowMs int64, t machine.Token, newProducerID record.ProducerID) (machine.Effects, error), done func(machine.Producer, error)) {
	var run func(newProducerID record.ProducerID)
	finish := func(response any, err error) {
		switch outcome, _ := response.(txn.Outcome); {
		case errors.Is(err, txn.ErrNeedProducerID):
			r.ProducerIDs.Await(func(id record.ProducerID, err error) {
				if err != nil {
					done(machine.NoProducer, kerr.CoordinatorLoadInProgress) // as in Kafka
					return
				}
				run(id)
			})
		case err != nil:
			done(machine.NoProducer, machine.OperationError(err))
		case outcome.Err != nil:
			done(machine.NoProducer, outcome.Err)
		default:
			done(outcome.Producer, nil)
		}
	}
	run = func(newProducerID record.ProducerID) {
		r.Local().Park(r.partitionFor(transactionalID), func(m *txn.Machine, nowMs int64, t machine.Token) (machine.Effects, error) {
			return op(m, nowMs, t, newProducerID)
		}, finish)
	}
	run(record.NoProducerID)
}
