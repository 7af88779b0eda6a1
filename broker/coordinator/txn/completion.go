package txn

import (
	"sluice/broker/coordinator/machine"
	"sluice/protocol/record"
)

// Timing of a completion.
const (
	markerWaitMs      = 1_000 // maximum wait for markers before responding; the next request may then get CONCURRENT_TRANSACTIONS
	minRetryBackoffMs = 20    // initial backoff for marker writes; doubles on each retry
	maxRetryBackoffMs = 1_000
)

// A completion tracks a prepared transaction until its markers and final record are written.
type completion struct {
	token      machine.Token // the waiting request, or 0
	outcome    Outcome       // its response
	unmarked   Partitions    // without a marker as far as is known
	located    []byte        // the encoded positions of the markers so far; see MarkersLocated
	attempt    uint64        // id of the latest marker request
	answerAtMs int64
	retryAtMs  int64 // of markers, or of the end when all are written; 0: markers are being written
	backoffMs  int64
	timedOut   bool // the coordinator has decided this abort, for the timeout
}

// shift moves the deadlines.
func (c *completion) shift(byMs int64) {
	c.answerAtMs += byMs
	if c.retryAtMs != 0 {
		c.retryAtMs += byMs
	}
}

// Markers is a request, in machine.Effects.Outside, to write a prepared transaction's markers. The
// driver reports the result with Machine.MarkersWritten.
type Markers struct {
	TransactionalID    string
	Attempt            uint64 // to be given back to MarkersWritten
	Producer           machine.Producer
	Commit             bool
	TransactionVersion int16
	Partitions         Partitions
}

// decide starts a commit or abort:
//
//  1. Append the PrepareCommit or PrepareAbort record and wait for it to commit.
//  2. Write the markers, retrying with backoff.
//  3. Append the CompleteCommit or CompleteAbort record.
//
// A marker cannot be taken back. If it preceded the commit of step 1, the next coordinator could find
// the transaction Ongoing, and abort on some partitions what is committed on others.
func (m *Machine) decide(id string, next *state, c *completion) machine.Effects {
	return machine.Effects{
		Records: []machine.Record{m.record(id, next)},
		Settled: func(nowMs int64, err error) machine.Effects { return m.settled(nowMs, id, next, c, err) },
	}
}

// settled continues decide once its record is committed, or the wait for that has failed.
func (m *Machine) settled(nowMs int64, id string, decided *state, c *completion, err error) machine.Effects {
	t := m.transactions[id]
	if t == nil || t.state != decided {
		return machine.Effects{} // a reload has replaced this state
	}
	if err != nil {
		// The record may still commit, and a prepared transaction has no timeout. Without another
		// wait, nothing would write its markers.
		answers := c.answer(Outcome{Err: machine.OperationError(err)})
		return machine.Effects{
			Answers: answers,
			Settled: func(nowMs int64, err error) machine.Effects { return m.settled(nowMs, id, decided, c, err) },
		}
	}
	effects := m.beginMarkers(nowMs, t, c)
	if c.timedOut { // only now, because a coordinator that has been replaced aborts nothing
		effects.Outside = append(effects.Outside, t.timeoutReport())
	}
	return effects
}

// beginMarkers writes the markers of a decided transaction.
func (m *Machine) beginMarkers(nowMs int64, t *transaction, c *completion) machine.Effects {
	t.completion = c
	c.unmarked = t.partitions
	c.answerAtMs, c.backoffMs = nowMs+markerWaitMs, minRetryBackoffMs
	if len(c.unmarked) == 0 {
		return m.finish(nowMs, t)
	}
	m.timers.Schedule(&t.timer, c.answerAtMs)
	return machine.Effects{Outside: []any{m.nextMarkers(t)}}
}

// nextMarkers starts a new attempt for the partitions without a marker.
func (m *Machine) nextMarkers(t *transaction) Markers {
	m.attempt++
	t.completion.attempt, t.completion.retryAtMs = m.attempt, 0
	return Markers{
		TransactionalID: t.id, Attempt: m.attempt, Producer: t.identity(), Commit: t.status == PrepareCommit,
		TransactionVersion: t.clientTransactionVersion, Partitions: t.completion.unmarked,
	}
}

// MarkersWritten records the result of a marker attempt. left holds the partitions to retry; the
// others succeeded or failed permanently.
func (m *Machine) MarkersWritten(nowMs int64, transactionalID string, attempt uint64, left Partitions) machine.Effects {
	t := m.transactions[transactionalID]
	if t == nil || t.completion == nil {
		return machine.Effects{}
	}
	if t.completion.attempt != attempt {
		// The result may be that of an earlier transaction, and would complete this one without markers.
		return machine.Effects{}
	}
	c := t.completion
	c.unmarked = left
	if len(left) == 0 {
		return m.finish(nowMs, t)
	}
	// Retries have no limit: a partition without its marker blocks its read_committed consumers.
	m.retryLater(nowMs, t)
	return machine.Effects{}
}

func (m *Machine) retryLater(nowMs int64, t *transaction) {
	c := t.completion
	c.retryAtMs = nowMs + c.backoffMs
	c.backoffMs = min(2*c.backoffMs, maxRetryBackoffMs)
	m.scheduleCompletion(t)
}

// scheduleCompletion sets the timer to the next response or retry deadline, if any.
func (m *Machine) scheduleCompletion(t *transaction) {
	c := t.completion
	switch {
	case c.token != 0 && (c.retryAtMs == 0 || c.answerAtMs < c.retryAtMs):
		m.timers.Schedule(&t.timer, c.answerAtMs)
	case c.retryAtMs != 0:
		m.timers.Schedule(&t.timer, c.retryAtMs)
	default:
		m.timers.Cancel(&t.timer)
	}
}

// advanceCompletion handles a completion's timer.
func (m *Machine) advanceCompletion(nowMs int64, t *transaction) machine.Effects {
	effects := machine.Effects{AtOnce: true} // the decision is committed
	c := t.completion
	if c.answerAtMs <= nowMs {
		effects.Answers = c.answer(c.outcome)
	}
	if c.retryAtMs != 0 && c.retryAtMs <= nowMs {
		if len(c.unmarked) == 0 {
			end := m.finish(nowMs, t)
			end.Answers = append(effects.Answers, end.Answers...)
			return end
		}
		effects.Outside = []any{m.nextMarkers(t)}
	}
	m.scheduleCompletion(t)
	return effects
}

// finish appends the final record once all markers are written, retrying only that append. The
// response need not wait for it: later records commit after it, and a new coordinator that lacks it
// rewrites the markers.
func (m *Machine) finish(nowMs int64, t *transaction) machine.Effects {
	m.retryLater(nowMs, t) // in case the log refuses the record; replaying it cancels the timer
	next := t.completed(nowMs)
	next.positions = t.completion.located
	return machine.Effects{
		Answers: t.completion.answer(t.completion.outcome), AtOnce: true,
		Records: []machine.Record{m.record(t.id, next)},
	}
}

// completed is the state after a decided one.
func (s *state) completed(nowMs int64) *state {
	next := s.change()
	next.status = CompleteAbort
	if s.status == PrepareCommit {
		next.status = CompleteCommit
	}
	if s.clientTransactionVersion >= record.TransactionsV2 && s.nextProducerID != record.NoProducerID {
		next.producerID, next.epoch = s.nextProducerID, 0
	}
	next.nextProducerID, next.partitions, next.updatedMs = record.NoProducerID, nil, nowMs
	return next
}

// answer responds to the waiting request, at most once.
func (c *completion) answer(o Outcome) []machine.Answer {
	if c.token == 0 {
		return nil
	}
	answers := []machine.Answer{{Token: c.token, Response: o}}
	c.token = 0
	return answers
}
