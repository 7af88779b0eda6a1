package broker

import (
	"sync/atomic"

	"go.uber.org/zap"

	"sluice/broker/api"
	"sluice/broker/coordinator"
	"sluice/broker/coordinator/machine"
	"sluice/broker/coordinator/txn"
	"sluice/broker/internal/feature"
	"sluice/broker/internal/liveconfig"
	"sluice/internal/assert"
	"sluice/protocol/record"
	"sluice/replication/replica"
)

// transactions is the transaction coordinator of this node.
type transactions struct {
	*coordinator.Runtime[*txn.Machine]
	leads    *leadership
	markers  *api.MarkerWriter
	handlers atomic.Pointer[api.Handlers] // who gives out producer ids; nil until the broker serves
	log      *zap.Logger
}

func newTransactions(s *liveconfig.Settings, replicas *replica.Set, markers *api.MarkerWriter, nowMs func() int64, log *zap.Logger) *transactions {
	t := &transactions{markers: markers, log: log}
	machineConfig := func() *txn.Config {
		b := s.Broker()
		return &txn.Config{
			MaxTimeoutMs:        b.TransactionMaxTimeoutMs,
			IDExpirationMs:      b.TransactionalIDExpirationMs,
			IDExpirationCheckMs: b.TransactionalIDExpirationIntervalMs,
			TransactionVersion:  markers.Image().FeatureLevel(feature.TransactionVersion),
		}
	}
	t.Runtime = coordinator.New(coordinator.Options[*txn.Machine]{
		Topic:          txn.Topic,
		New:            func(int32) *txn.Machine { return txn.New(machineConfig) },
		Outside:        t.carryOut,
		NowMs:          nowMs,
		WriteTimeoutMs: func() int64 { return api.CommitTimeout.Milliseconds() }, // clients and other brokers give up after 30 s
		LoadBytes:      s.Static().TransactionStateLogLoadBufferSize,
		BaseSequence:   record.NoSequence,
		Inline:         true,
		Log:            log,
	})
	t.leads = newLeadership(txn.Topic, t.Runtime, s, replicas, log)
	return t
}

func (t *transactions) close() error {
	t.Close()
	return nil
}

// carryOut does what the machine of a partition asks for that is not a record.
func (t *transactions) carryOut(partition int32, epoch record.LeaderEpoch, request any) {
	switch request := request.(type) {
	case txn.Markers:
		t.markers.CarryOut(request, epoch, func(left txn.Partitions) {
			t.Report(partition, func(m *txn.Machine, nowMs int64) (machine.Effects, error) {
				return m.MarkersWritten(nowMs, request.TransactionalID, request.Attempt, left), nil
			}, t.logFailure("the end of a transaction", request.TransactionalID, partition))
		})
	case txn.ProducerIDNeeded:
		t.fetchProducerID(partition, request.TransactionalID)
	default:
		assert.That(false, "the transaction coordinator asks for a %T", request)
	}
}

// fetchProducerID gets the id with which an abort can go on. Until the broker serves nothing comes back, and the machine asks again.
func (t *transactions) fetchProducerID(partition int32, transactionalID string) {
	handlers := t.handlers.Load()
	if handlers == nil {
		return
	}
	handlers.ProducerID(func(id record.ProducerID, err error) {
		if err != nil {
			return // the reason is logged where ids come from
		}
		t.Report(partition, func(m *txn.Machine, nowMs int64) (machine.Effects, error) {
			return m.AbortTimedOut(nowMs, transactionalID, id)
		}, t.logFailure("the abort of a transaction that timed out", transactionalID, partition))
	})
}

// logFailure tells of an operation that failed with the log, or with the leadership. The machine tries again, or who loads the log next carries on.
func (t *transactions) logFailure(what, transactionalID string, partition int32) func(error) {
	return func(err error) {
		if err != nil {
			t.log.Warn(what+" is put off", zap.String("transactionalId", transactionalID), zap.Int32("partition", partition), zap.Error(err))
		}
	}
}
