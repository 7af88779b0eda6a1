package txn

// Overdue reports whether a transaction is past its timeout and still lacks markers.
func (m *Machine) Overdue(nowMs int64) bool {
	for _, t := range m.transactions {
		if !t.status.idle() && t.startMs+int64(t.timeoutMs) < nowMs {
			return true
		}
	}
	return false
}
