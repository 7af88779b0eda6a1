package txn

import "cmp"

// minTimeoutMs is the grace for very short timeouts. Kafka looks for expired transactions only every
// ten seconds, and tests of clients rely on committing a little after a timeout such as 100 ms.
const minTimeoutMs = 1000

// deadlineMs is the last moment at which an open transaction has not timed out. Whoever configures
// more frequent checks expects prompt aborts, so the grace is at most one interval.
func (m *Machine) deadlineMs(s *state) int64 {
	graceMs := min(minTimeoutMs, cmp.Or(m.config().TimeoutCheckMs, minTimeoutMs))
	return s.startMs + int64(max(s.timeoutMs, graceMs))
}

// Overdue reports whether a transaction is past its timeout and still lacks markers.
func (m *Machine) Overdue(nowMs int64) bool {
	for _, t := range m.transactions {
		if !t.status.idle() && m.deadlineMs(t.state) < nowMs {
			return true
		}
	}
	return false
}
