package txn

import (
	"cmp"

	"sluice/broker/coordinator/machine"
	"sluice/protocol/record"
)

const (
	// minTimeoutMs is the grace for very short timeouts. Kafka looks for expired transactions only every
	// ten seconds, and tests of clients rely on committing a little after a timeout such as 100 ms.
	minTimeoutMs = 1000
	// defaultTimeoutCheckMs applies if Config.TimeoutCheckMs is 0.
	defaultTimeoutCheckMs = 10_000
)

// TimedOut reports, in machine.Effects.Outside, that the abort of a transaction for its timeout is
// committed. Its producer may never ask, and so never learn that the records are lost.
type TimedOut struct {
	TransactionalID  string
	AgeMs, TimeoutMs int64
	Partitions       Partitions
}

func (m *Machine) timeoutCheckMs() int32 {
	return cmp.Or(m.config().TimeoutCheckMs, defaultTimeoutCheckMs)
}

// deadlineMs is the last moment at which an open transaction has not timed out. Whoever configures
// more frequent checks expects prompt aborts, so the grace is at most one interval.
func (m *Machine) deadlineMs(s *state) int64 {
	graceMs := min(minTimeoutMs, m.timeoutCheckMs())
	return s.startMs + int64(max(s.timeoutMs, graceMs))
}

// awaitProducer keeps a loaded transaction open for at least one interval, as Kafka does after a start.
// Its producer may have been retrying the commit while there was no coordinator. An abort at the stored
// deadline would come before the next retry, and lose records that Flink, for one, cannot write again.
func (m *Machine) awaitProducer(nowMs int64, t *transaction) {
	m.timers.Schedule(&t.timer, max(t.timer.AtMs(), nowMs+int64(m.timeoutCheckMs())+1))
}

// AbortOverdue makes the abort of each transaction that is past its timeout due now, even if a load has
// postponed it. It reports whether all such transactions have their markers.
func (m *Machine) AbortOverdue(nowMs int64) (done bool) {
	done = true
	for _, id := range m.ids() {
		t := m.transactions[id]
		if t.status.idle() || m.deadlineMs(t.state) >= nowMs {
			continue
		}
		done = false
		if t.status == Ongoing && !t.timedOut { // otherwise the timer is that of a retry
			m.timers.Schedule(&t.timer, nowMs)
		}
	}
	return done
}

// retryAbortMs is the delay before retrying an abort that lacked a producer id or failed to append.
const retryAbortMs = 1_000

// timeOut aborts a transaction that exceeded its timeout.
func (m *Machine) timeOut(nowMs int64, t *transaction) machine.Effects {
	t.timedOut = true
	// No client retries this abort if it fails. Replaying its record cancels the timer.
	m.timers.Schedule(&t.timer, nowMs+retryAbortMs)
	next, err := m.fence(nowMs, t, record.NoProducerID)
	if err != nil {
		return machine.Effects{Outside: []any{ProducerIDNeeded{t.id}}}
	}
	return m.decide(t.id, next, &completion{timedOut: true})
}

// AbortTimedOut resumes the abort that emitted ProducerIDNeeded.
func (m *Machine) AbortTimedOut(nowMs int64, transactionalID string, newProducerID record.ProducerID) (machine.Effects, error) {
	t := m.transactions[transactionalID]
	if t == nil || !t.timedOut {
		return machine.Effects{}, nil // decided meanwhile; an open transaction is a later one
	}
	next, err := m.fence(nowMs, t, newProducerID)
	if err != nil {
		return machine.Effects{}, err
	}
	return m.decide(t.id, next, &completion{timedOut: true}), nil
}

// timeoutReport describes a transaction in PrepareAbort.
func (t *transaction) timeoutReport() TimedOut {
	return TimedOut{TransactionalID: t.id, AgeMs: t.updatedMs - t.startMs, TimeoutMs: int64(t.timeoutMs), Partitions: t.partitions}
}
