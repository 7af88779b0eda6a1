package group

// ShareMembersPerPartition estimates how many members of a share group have each of one member's
// partitions, once all have heard of their assignments. It returns 0 if the member has no partition.
// It assumes that the other subscribers have as many partitions, so its cost does not grow with them.
//
// Deprecated: The broker divides a queue's jobs by its share sessions, and does not ask for this.
func (m *Machine) ShareMembersPerPartition(groupID, memberID string) int {
	g, isShare := m.groups[groupID].(*shareGroup)
	if !isShare {
		return 0
	}
	topics := m.env.Topics()
	assignments, partitions := 0, 0
	for _, assigned := range g.assignment(memberID).Topics {
		if t, exists := topics.ByID(assigned.ID); exists {
			assignments += g.topics[t.Name] * len(assigned.Partitions)
			partitions += int(g.partitions.initialized.prefix(t.ID))
		}
	}
	return assignments / max(partitions, 1)
}
