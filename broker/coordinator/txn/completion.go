package txn

import (
	"sluice/broker/coordinator/machine"
	"sluice/protocol/record"
)

// Bounds of a completion.
const (
	answerWaitMs = 1_000 // how long the answer to EndTxn waits for markers; past that the producer's next request may meet CONCURRENT_TRANSACTIONS
	retryFirstMs = 20    // between the first two attempts to write markers; doubled with each further one
	retryMostMs  = 1_000
)

// A completion is the way of a decided transaction to its end.
type completion struct {
	token      machine.Token // who waits for it; 0: nobody (any more)
	outcome    Outcome       // what they are told
	unmarked   Partitions    // without a marker as far as is known
	attempt    uint64        // names the last request to write markers
	answerAtMs int64
	retryAtMs  int64 // of markers, or of the end when all are written; 0: markers are being written
	backoffMs  int64
}

// shift moves what is to come with time.
func (c *completion) shift(byMs int64) {
	c.answerAtMs += byMs
	if c.retryAtMs != 0 {
		c.retryAtMs += byMs
	}
}

// Markers asks, in machine.Effects.Outside, for the end markers of a decided transaction to be written. What became of them comes back with
// Machine.MarkersWritten.
type Markers struct {
	TransactionalID    string
	Attempt            uint64 // to be given back to MarkersWritten
	Producer           machine.Producer
	Commit             bool
	TransactionVersion int16
	Partitions         Partitions
}

// decide has the decision logged. Markers follow once it is committed.
func (m *Machine) decide(id string, next *state, c *completion) machine.Effects {
	return machine.Effects{
		Records: []machine.Record{m.record(id, next)},
		Settled: func(nowMs int64, err error) machine.Effects { return m.settled(nowMs, id, next, c, err) },
	}
}

func (m *Machine) settled(nowMs int64, id string, decided *state, c *completion, err error) machine.Effects {
	t := m.transactions[id]
	if t == nil || t.state != decided {
		return machine.Effects{} // the machine has been loaded anew from a log that says otherwise
	}
	if err != nil {
		// The decision may be committed later, and is not to be forgotten until then.
		answers := c.answer(Outcome{Err: machine.OperationError(err)})
		return machine.Effects{
			Answers: answers,
			Settled: func(nowMs int64, err error) machine.Effects { return m.settled(nowMs, id, decided, c, err) },
		}
	}
	return m.complete(nowMs, t, c)
}

// complete writes the markers of a decided transaction.
func (m *Machine) complete(nowMs int64, t *transaction, c *completion) machine.Effects {
	t.completion = c
	c.unmarked = t.partitions
	c.answerAtMs, c.backoffMs = nowMs+answerWaitMs, retryFirstMs
	if len(c.unmarked) == 0 {
		return m.finish(nowMs, t)
	}
	m.timers.Schedule(&t.timer, c.answerAtMs)
	return machine.Effects{Outside: []any{m.nextMarkers(t)}}
}

// nextMarkers is a new attempt to write what is unmarked.
func (m *Machine) nextMarkers(t *transaction) Markers {
	m.attempt++
	t.completion.attempt, t.completion.retryAtMs = m.attempt, 0
	return Markers{
		TransactionalID: t.id, Attempt: m.attempt, Producer: t.identity(), Commit: t.status == PrepareCommit,
		TransactionVersion: t.clientTransactionVersion, Partitions: t.completion.unmarked,
	}
}

// MarkersWritten takes note of an attempt to write markers: all are written, or can never be, but for those that are left to try again.
func (m *Machine) MarkersWritten(nowMs int64, transactionalID string, attempt uint64, left Partitions) machine.Effects {
	t := m.transactions[transactionalID]
	if t == nil || t.completion == nil || t.completion.attempt != attempt {
		return machine.Effects{}
	}
	c := t.completion
	c.unmarked = left
	if len(left) == 0 {
		return m.finish(nowMs, t)
	}
	m.retryLater(nowMs, t)
	return machine.Effects{}
}

func (m *Machine) retryLater(nowMs int64, t *transaction) {
	c := t.completion
	c.retryAtMs = nowMs + c.backoffMs
	c.backoffMs = min(2*c.backoffMs, retryMostMs)
	m.scheduleCompletion(t)
}

// scheduleCompletion sets the timer to what comes next, if there is anything but markers to wait for.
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

// carryOn is the timer of a completion.
func (m *Machine) carryOn(nowMs int64, t *transaction) machine.Effects {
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

// finish ends a transaction whose markers are written. As long as the log refuses that, it is tried again; the markers are not. Who waits for the end need not
// wait for its record: what follows in the log is committed only after it, and another coordinator that does not find it writes the markers again.
func (m *Machine) finish(nowMs int64, t *transaction) machine.Effects {
	m.retryLater(nowMs, t)
	return machine.Effects{
		Answers: t.completion.answer(t.completion.outcome), AtOnce: true,
		Records: []machine.Record{m.record(t.id, t.completed(nowMs))},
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

// answer tells who waits, once.
func (c *completion) answer(o Outcome) []machine.Answer {
	if c.token == 0 {
		return nil
	}
	answers := []machine.Answer{{Token: c.token, Response: o}}
	c.token = 0
	return answers
}
