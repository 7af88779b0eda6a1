package txn

import (
	"maps"
	"slices"

	"sluice/broker/coordinator/internal/timerheap"
	"sluice/broker/coordinator/machine"
	"sluice/protocol/ext/owntopic"
)

// Topic is the internal topic that holds the state of transactional ids.
const Topic = owntopic.Transactions

// Config holds the broker and cluster settings that a Machine uses.
type Config struct {
	MaxTimeoutMs        int32 // transaction.max.timeout.ms
	IDExpirationMs      int64 // transactional.id.expiration.ms
	IDExpirationCheckMs int64 // transaction.remove.expired.transaction.cleanup.interval.ms
	TransactionVersion  int16 // finalized level of the feature transaction.version
	TimeoutCheckMs      int32 // transaction.abort.timed.out.transaction.cleanup.interval.ms; 0 for the default
	// Admit returns the error for a new transactional id, or nil if the node has room for another. It may be nil.
	Admit func() error
}

// ProducerIDNeeded is a request, in machine.Effects.Outside, for a producer id to abort a timed-out
// transaction whose epochs are exhausted. The driver passes it to Machine.AbortTimedOut.
type ProducerIDNeeded struct{ TransactionalID string }

// timer belongs to a transaction or, with a nil Value, to the machine.
type timer = timerheap.Timer[*transaction]

// Machine holds the transactional ids of one partition of __transaction_state.
type Machine struct {
	config func() *Config

	transactions map[string]*transaction
	bytes        int64 // of transactions, as estimated
	timers       timerheap.Heap[*transaction]
	expiry       timer  // the next check for expired transactional ids
	attempt      uint64 // of the latest Markers; it only increases
}

// New returns an empty machine. Each operation calls config.
func New(config func() *Config) *Machine {
	return &Machine{config: config, transactions: map[string]*transaction{}}
}

// idBytes is the memory of an idle transactional id, without its text.
const idBytes = 512

// Bytes estimates the memory of the transactional ids.
func (m *Machine) Bytes() int64 { return m.bytes }

// Loaded resumes prepared transactions by rewriting their markers. Replay has set the timers of
// ongoing ones, and Loaded postpones those that are nearly or already due.
func (m *Machine) Loaded(nowMs int64) machine.Effects {
	m.timers.Schedule(&m.expiry, nowMs+m.config().IDExpirationCheckMs)
	m.attempt = uint64(nowMs) << 20 // distinguishes results meant for an earlier machine of this partition
	var decided []string
	for id, t := range m.transactions {
		t.inherited = true
		t.loadedEpoch = true
		if t.status == Ongoing {
			m.awaitProducer(nowMs, t)
		}
		if t.status.prepared() {
			decided = append(decided, id)
		}
	}
	slices.Sort(decided)
	if len(decided) == 0 {
		return machine.Effects{}
	}
	return machine.Effects{Settled: func(nowMs int64, err error) machine.Effects { return m.resume(nowMs, decided, err) }}
}

// resume schedules the markers of loaded decisions once they are known to be committed.
func (m *Machine) resume(nowMs int64, decided []string, err error) machine.Effects {
	if err != nil {
		// The next coordinator may lack an uncommitted decision, and decide otherwise.
		return machine.Effects{Settled: func(nowMs int64, err error) machine.Effects { return m.resume(nowMs, decided, err) }}
	}
	for _, id := range decided {
		if t := m.transactions[id]; t != nil && t.status.prepared() && t.completion == nil {
			t.completion = &completion{unmarked: t.partitions, retryAtMs: nowMs, backoffMs: minRetryBackoffMs}
			m.scheduleCompletion(t)
		}
	}
	return machine.Effects{}
}

// Deadline is when Expire wants to be called next, in ms since the epoch.
func (m *Machine) Deadline() (atMs int64, ok bool) { return m.timers.Deadline() }

// Expire runs one timer that is due; false when none is.
func (m *Machine) Expire(nowMs int64) (machine.Effects, bool) {
	t := m.timers.PopDue(nowMs)
	switch {
	case t == nil:
		return machine.Effects{}, false
	case t == &m.expiry:
		return m.expireIDs(nowMs), true
	case t.Value.completion != nil:
		return m.advanceCompletion(nowMs, t.Value), true
	case t.Value.status == Ongoing:
		return m.timeOut(nowMs, t.Value), true
	}
	return machine.Effects{}, true
}

// ClockMoved moves all timers by as much as the clock was set.
func (m *Machine) ClockMoved(byMs int64) {
	m.timers.Shift(byMs)
	for _, t := range m.transactions {
		if t.completion != nil {
			t.completion.shift(byMs)
		}
	}
}

// expireIDs forgets transactional ids that have not been used for long enough.
func (m *Machine) expireIDs(nowMs int64) machine.Effects {
	cfg := m.config()
	m.timers.Schedule(&m.expiry, nowMs+cfg.IDExpirationCheckMs)
	var expired []string
	for id, t := range m.transactions {
		// A transaction in progress stays: nothing else knows which partitions need its markers.
		if t.status.idle() && t.updatedMs <= nowMs-cfg.IDExpirationMs {
			expired = append(expired, id)
		}
		// Some applications use each id once, and would have all those transactions' partitions in memory.
		if t.updatedMs <= nowMs-cfg.IDExpirationCheckMs {
			t.committed = nil
			t.aborted = nil
		}
	}
	slices.Sort(expired)
	effects := machine.Effects{Splittable: true}
	for _, id := range expired {
		effects.Records = append(effects.Records, &stateRecord{id: id})
	}
	return effects
}

// ids are all transactional ids, ascending.
func (m *Machine) ids() []string { return slices.Sorted(maps.Keys(m.transactions)) }
