package metadata

import (
	"cmp"
	"math"
	"slices"

	"sluice/replication/internal/btree"
)

// A session is the active controller's in-memory state for a broker. After a failover, every
// unfenced broker gets a new one.
type session struct {
	epoch          BrokerEpoch
	contactMs      int64
	metadataOffset int64 // from the last heartbeat; -1 if unknown
	shutdownOffset int64 // end offset of its controlled shutdown records, or -1
}

// A sessionUpdate is the effect of a heartbeat or registration on a session.
type sessionUpdate struct {
	broker         BrokerID
	epoch          BrokerEpoch
	nowMs          int64
	metadataOffset int64
	shuttingDown   bool
	ended          bool // the broker is fenced or has shut down
}

// Activate starts a session for each unfenced broker when this controller becomes active. The local
// broker gets none: this process has locked its directories, so any earlier incarnation has exited.
func (m *Machine) Activate(nowMs int64) {
	clear(m.sessions)
	for i := range m.periodicTask {
		m.periodicTask[i].nextMs = nowMs + m.periodicTask[i].intervalMs
	}
	for id, b := range btree.All(m.next.brokers) {
		if !b.Fenced && id != m.settings.NodeID {
			m.sessions[id] = &session{b.Epoch, nowMs, -1, -1}
		}
	}
}

func (m *Machine) touchSession(c *sessionUpdate) {
	if c.ended {
		delete(m.sessions, c.broker)
		return
	}
	s := m.sessions[c.broker]
	if s == nil || s.epoch != c.epoch {
		s = &session{epoch: c.epoch, shutdownOffset: -1}
		m.sessions[c.broker] = s
	}
	s.contactMs, s.metadataOffset = c.nowMs, c.metadataOffset
	if b, found := m.next.broker(c.broker); found && b.Fenced {
		s.shutdownOffset = -1
	} else if c.shuttingDown && s.shutdownOffset < 0 {
		s.shutdownOffset = m.offset
	}
}

func (m *Machine) shuttingDown(id BrokerID) bool {
	s := m.sessions[id]
	return s != nil && s.shutdownOffset >= 0
}

// validSession reports whether the broker has an unexpired session in that epoch.
func (m *Machine) validSession(id BrokerID, epoch BrokerEpoch, nowMs int64) bool {
	s := m.sessions[id]
	return s != nil && s.epoch == epoch && !m.expired(s, nowMs)
}

func (m *Machine) expired(s *session, nowMs int64) bool {
	return s.contactMs+m.settings.SessionTimeoutMs < nowMs
}

// lowestActiveOffset returns the lowest metadata offset among the active brokers.
func (m *Machine) lowestActiveOffset() int64 {
	lowest := int64(math.MaxInt64)
	for id := range btree.All(m.next.brokers) {
		if s := m.sessions[id]; s != nil && m.next.active(id) && s.shutdownOffset < 0 {
			lowest = min(lowest, s.metadataOffset)
		}
	}
	return lowest
}

// A SilentBroker is an unfenced broker that may have exited since its last heartbeat.
type SilentBroker struct {
	ID            BrokerID
	Epoch         BrokerEpoch
	LastContactMs int64
	Endpoints     map[string]Endpoint // by listener name
}

// Silent returns, by id, the unfenced brokers with no heartbeat for at least the given time.
func (m *Machine) Silent(forMs, nowMs int64) []SilentBroker {
	var silent []SilentBroker
	for id, s := range m.sessions {
		if b, found := m.unfencedRemote(id); found && s.epoch == b.Epoch && s.contactMs+forMs <= nowMs {
			silent = append(silent, SilentBroker{id, b.Epoch, s.contactMs, b.Endpoints})
		}
	}
	slices.SortFunc(silent, func(a, b SilentBroker) int { return cmp.Compare(a.ID, b.ID) })
	return silent
}

// NextSilentMs returns the earliest time at which Silent can return a broker, or math.MaxInt64.
func (m *Machine) NextSilentMs(forMs int64) int64 {
	next := int64(math.MaxInt64)
	for id, s := range m.sessions {
		if _, found := m.unfencedRemote(id); found {
			next = min(next, s.contactMs+forMs)
		}
	}
	return next
}

// unfencedRemote looks up an unfenced remote broker. The local broker shares this process, so its
// session could expire only after a process pause or a clock jump.
func (m *Machine) unfencedRemote(id BrokerID) (*Broker, bool) {
	b, found := m.next.broker(id)
	return b, found && !b.Fenced && id != m.settings.NodeID
}

// shouldListen looks up a remote broker whose refusal of connections would show that it has exited. Any other
// fenced one may be starting.
func (m *Machine) shouldListen(id BrokerID) (*Broker, bool) {
	b, found := m.next.broker(id)
	return b, found && id != m.settings.NodeID && (!b.Fenced || m.isExcluded(b))
}

// FenceGone fences a broker that was found to be gone and ends its session, unless it has sent a heartbeat
// since. It has no response.
func FenceGone(gone SilentBroker) Op {
	return func(m *Machine, _ int64) (Result, error) {
		s := m.sessions[gone.ID]
		b, found := m.shouldListen(gone.ID)
		if !found || s == nil || b.Epoch != gone.Epoch || s.epoch != gone.Epoch || s.contactMs != gone.LastContactMs {
			return Result{}, nil
		}
		result := Result{Splittable: true, session: &sessionUpdate{broker: gone.ID, ended: true}}
		if !b.Fenced {
			result.Records = m.fenceBroker(b)
		}
		return result, nil
	}
}

// NextDueMs returns the earliest time at which Due has work, or math.MaxInt64.
func (m *Machine) NextDueMs() int64 {
	next := m.nextTaskMs()
	for id, s := range m.sessions {
		if _, found := m.unfencedRemote(id); found {
			next = min(next, s.contactMs+m.settings.SessionTimeoutMs+1)
		}
	}
	return next
}
