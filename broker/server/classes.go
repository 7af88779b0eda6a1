package server

// Each class of requests has a budget of its own, so that neither large uploads nor unauthenticated
// clients can delay ordinary requests, and none of those can delay replication.

import "bytes"

// largeFrame is the length above which a frame is charged to the budget for large requests.
const largeFrame = 2 << 20

// divideMemory splits Limits.QueuedBytes between the classes.
func (s *Server) divideMemory(total, ceiling int64) {
	total, ceiling = min(total, 1<<60), min(ceiling, 1<<60)
	s.budget.setLimits(total/2, 2*ceiling)
	s.large.setLimits(total/16*6, ceiling)
	s.replication.setLimits(total/16, 2*ceiling)
	s.preLogin.setLimits(total/16, ceiling)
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
// class must release its frame before it waits.
//
// The client ID proves nothing. It selects a smaller budget, with the same rules.
func replicates(head []byte) bool {
	rest, ofBroker := bytes.CutPrefix(head[min(clientIDAt, len(head)):], []byte(brokerClientIDPrefix))
	if !ofBroker {
		return false
	}
	use := bytes.TrimLeft(rest, "0123456789")
	return bytes.HasPrefix(use, []byte("-fetcher-")) || bytes.HasPrefix(use, []byte("-transaction-"))
}
