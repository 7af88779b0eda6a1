package share

// SessionPartitions returns the partitions of a member's session, which the caller must not modify.
func (l *Leader) SessionPartitions(group, member string) []ID {
	l.mu.Lock()
	defer l.mu.Unlock()
	if g := l.groups[group]; g != nil && g.sessions[member] != nil {
		return g.sessions[member].partitions
	}
	return nil
}
