package server

// Each class of requests has a budget of its own, so that neither large uploads nor unauthenticated
// clients can delay ordinary requests, and none of those can delay replication.

import (
	"bytes"

	"sluice/internal/memory"
)

// largeFrame is the length above which a frame is charged to the budget for large requests.
const largeFrame = 2 << 20

// initClasses lets the classes of clients borrow from pool, which may be nil. Replication keeps its
// reserve when that pool shrinks.
func (s *Server) initClasses(pool *memory.Pool) {
	fixed := func() int64 { return s.limits.Load().QueuedBytes }
	borrowed := fixed
	if pool != nil {
		borrowed = pool.Limit
	}
	s.budget.limit = func() int64 { return borrowed() / 2 }
	s.large.limit = func() int64 { return borrowed() / 16 * 6 }
	s.replication.limit = func() int64 { return fixed() / 16 }
	s.preLogin.limit = func() int64 { return fixed() / 16 }
	for _, b := range s.budgets() {
		b.pool = pool
	}
}

// setCeilings follows a change of the Limits.
func (s *Server) setCeilings(ceiling int64) {
	ceiling = min(ceiling, 1<<60)
	s.budget.setCeiling(2 * ceiling)
	s.large.setCeiling(ceiling)
	s.replication.setCeiling(2 * ceiling)
	s.preLogin.setCeiling(ceiling)
}

func (s *Server) budgets() []*budget {
	return []*budget{&s.budget, &s.large, &s.replication, &s.preLogin}
}

// QueuedBytes returns the memory that requests and unreserved responses hold, and its limit.
func (s *Server) QueuedBytes() (used, limit int64) {
	for _, b := range s.budgets() {
		used += b.used()
	}
	return used, s.limits.Load().QueuedBytes
}

// budgetFor returns the budget of a frame that begins with head.
func (c *Conn) budgetFor(head []byte, frameLength int) *budget {
	switch {
	case c.awaitsLogin():
		return &c.server.preLogin
	case frameLength > largeFrame:
		return &c.server.large
	case replicates(head):
		return &c.server.replication
	default:
		return &c.server.budget
	}
}

// replicates reports whether a frame is from a follower, or from a broker that verifies or ends a
// transaction. Offset commits and transactional batches keep their frames until such requests are
// served, so in one budget each kind could wait for the other. For the same reason, a request of this
// class must release its frame before it waits. A pulse belongs here too, or busy clients could get a
// broker fenced.
//
// The client ID proves nothing. It selects a smaller budget, in which one user cannot crowd out another.
func replicates(head []byte) bool {
	rest, ofBroker := bytes.CutPrefix(head[min(clientIDAt, len(head)):], []byte(brokerClientIDPrefix))
	if !ofBroker {
		return false
	}
	use := bytes.TrimLeft(rest, "0123456789")
	return bytes.HasPrefix(use, []byte("-fetcher-")) || bytes.HasPrefix(use, []byte("-transaction-")) || bytes.HasPrefix(use, []byte("-pulses"))
}
