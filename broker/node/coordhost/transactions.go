package coordhost

import (
	"fmt"
	"time"

	"go.uber.org/zap"

	"sluice/broker/api/refusal"
	"sluice/broker/coordinator"
	"sluice/broker/coordinator/machine"
	"sluice/broker/coordinator/txn"
	"sluice/broker/node/feature"
	"sluice/broker/txnflow"
	"sluice/internal/assert"
	"sluice/internal/memory"
	"sluice/protocol/compress"
	"sluice/protocol/ext/losswire"
	"sluice/protocol/ext/report"
	"sluice/protocol/record"
	"sluice/replication/metadata"
)

// Transactions is the transaction coordinator of this node.
type Transactions struct {
	*coordinator.Runtime[*txn.Machine]
	leadership  *leadership
	markers     txnflow.CheckedWriter
	producerIDs *txnflow.ProducerIDs
	refusals    *refusal.Log
	log         *zap.Logger
}

// NewTransactions returns a transaction coordinator with no partitions loaded.
func NewTransactions(n Node, markers txnflow.CheckedWriter, producerIDs *txnflow.ProducerIDs, refusals *refusal.Log) *Transactions {
	t := &Transactions{markers: markers, producerIDs: producerIDs, refusals: refusals, log: n.Log}
	admit := n.admission(memory.Transactions, "transactional IDs")
	machineConfig := func() *txn.Config {
		b := n.Settings.Broker()
		return &txn.Config{
			Admit:               admit,
			MaxTimeoutMs:        b.TransactionMaxTimeoutMs,
			TimeoutCheckMs:      b.TransactionTimeoutCheckMs,
			IDExpirationMs:      b.TransactionalIDExpirationMs,
			IDExpirationCheckMs: b.TransactionalIDExpirationIntervalMs,
			TransactionVersion:  n.Image().FeatureLevel(feature.TransactionVersion),
		}
	}
	t.Runtime = coordinator.New(coordinator.Options[*txn.Machine]{
		Topic:          txn.Topic,
		New:            func(int32) *txn.Machine { return txn.New(machineConfig) },
		Outside:        t.execute,
		Clock:          n.Clock,
		WriteTimeoutMs: func() int64 { return txnflow.CommitTimeout.Milliseconds() },
		LoadBytes:      n.Settings.Static().TransactionStateLogLoadBufferSize,
		BaseSequence:   record.NoSequence,
		Inline:         true,
		Charges:        []coordinator.Charge[*txn.Machine]{{Pool: n.Memory.Pool(memory.Transactions), Bytes: storedBytes[*txn.Machine]}},
		Batching:       n.batching(txn.Topic, compress.None),
		Log:            n.Log,
	})
	t.leadership = &leadership{Node: n, topic: txn.Topic, runtime: t}
	return t
}

// Apply follows leadership changes.
func (t *Transactions) Apply(d *metadata.Delta) { t.leadership.apply(d) }

// execute performs a side effect that a partition's state machine has requested.
func (t *Transactions) execute(partition int32, epoch record.LeaderEpoch, request any) {
	switch request := request.(type) {
	case txn.Markers:
		t.writeMarkers(partition, epoch, request)
	case txn.ProducerIDNeeded:
		t.fetchProducerID(partition, request.TransactionalID)
	case txn.TimedOut:
		t.reportTimeout(request)
	default:
		assert.That(false, "unexpected transaction coordinator request %T", request)
	}
}

func (t *Transactions) writeMarkers(partition int32, epoch record.LeaderEpoch, request txn.Markers) {
	t.markers.CarryOut(request, epoch, func(retry txn.Partitions, located []losswire.Position) {
		t.Report(partition, func(m *txn.Machine, nowMs int64) (machine.Effects, error) {
			m.MarkersLocated(request.TransactionalID, request.Attempt, located)
			return m.MarkersWritten(nowMs, request.TransactionalID, request.Attempt, retry), nil
		}, t.logFailure("failed to complete transaction; retrying", request.TransactionalID, partition))
	})
}

// fetchProducerID obtains the new producer ID needed to abort a timed-out transaction whose
// producer has exhausted its epochs.
func (t *Transactions) fetchProducerID(partition int32, transactionalID string) {
	t.producerIDs.Await(func(id record.ProducerID, err error) {
		if err != nil {
			return // ProducerIDs has logged the error, and the state machine retries
		}
		t.Report(partition, func(m *txn.Machine, nowMs int64) (machine.Effects, error) {
			return m.AbortTimedOut(nowMs, transactionalID, id)
		}, t.logFailure("failed to abort timed-out transaction; retrying", transactionalID, partition))
	})
}

// reportTimeout logs each abort, because that line may be the only evidence of lost records. The refusal
// has no client, so that an application with an ID for each transaction cannot displace all others.
func (t *Transactions) reportTimeout(aborted txn.TimedOut) {
	topics := make([]string, len(aborted.Partitions))
	for i, p := range aborted.Partitions {
		topics[i] = p.Topic
	}
	age, timeout := time.Duration(aborted.AgeMs)*time.Millisecond, time.Duration(aborted.TimeoutMs)*time.Millisecond
	t.log.Warn("aborted a transaction that has timed out", zap.String("transactional_id", aborted.TransactionalID),
		zap.Duration("age", age), zap.Duration("timeout", timeout), zap.Strings("topics", topics))
	t.refusals.Note(refusal.Event{Kind: report.RefusedTransaction, Err: refusal.Explained{
		Name: "timeout", Setting: "transaction.timeout.ms",
		Reason: fmt.Sprintf("it was open for %s with a timeout of %s, and its transactional ID is %q", age.Truncate(time.Second), timeout, aborted.TransactionalID),
		Change: "check that the application has written those records again; if its producer was only slow or restarting, raise that setting there; " +
			`the broker's log has each case, as "aborted a transaction"`,
	}})
}

// logFailure returns a callback that logs a failed operation. The state machine retries it, or the
// partition's next leader does.
func (t *Transactions) logFailure(message, transactionalID string, partition int32) func(error) {
	return func(err error) {
		if err != nil {
			t.log.Warn(message, zap.String("transactional_id", transactionalID), zap.Int32("partition", partition), zap.Error(err))
		}
	}
}
