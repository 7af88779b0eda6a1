package group

// The early removal of a classic member whose process has ended (sluice.group.disconnect.grace.ms).

import "slices"

// awaitedCheckMs is how often the machine checks whether others wait for a disconnected member.
const awaitedCheckMs = 250

// MemberConnected notes the connection of a member's request, as any comparable value. It reports
// whether the driver should call ClientDisconnected when the client closes that connection.
func (m *Machine) MemberConnected(groupID, memberID string, connection any) bool {
	g := m.classic(groupID)
	if g == nil {
		return false
	}
	member := g.byID[memberID]
	if member == nil || member.instanceID != nil { // a static member's partitions must await its return
		return false
	}
	if member.connection != connection {
		member.connection = connection
		member.disconnected = false
		member.gone = false
	}
	return true
}

// ClientDisconnected gives the members that last used a connection until deadlineMs to return on
// another. From then on, the machine removes them as soon as they hold up another member.
func (m *Machine) ClientDisconnected(groupID string, connection any, deadlineMs int64) {
	g := m.classic(groupID)
	if g == nil {
		return
	}
	for _, member := range g.members {
		if member.connection == connection {
			member.disconnected = true
			m.timers.Schedule(g.disconnectTimer(member), deadlineMs)
		}
	}
}

// disconnectTimer returns a timer that needs no cancelling: it lapses once the member is gone or back.
func (g *classicGroup) disconnectTimer(member *member) *timer {
	closed := member.connection
	t := new(timer)
	t.Value = func(o *op) {
		if o.classic(g.id) != g || g.byID[member.id] != member || member.connection != closed {
			return
		}
		member.gone = true
		if g.awaits(member) {
			g.evict(o, member, memberDisconnected)
			return
		}
		o.timers.Schedule(t, o.nowMs+awaitedCheckMs)
	}
	return t
}

// awaits reports whether a connected member is in a rebalance with the absent one. For a member that
// was killed at the join barrier, that includes a stable group in which it has yet to take its partitions.
func (g *classicGroup) awaits(absent *member) bool {
	return slices.ContainsFunc(g.members, func(m *member) bool {
		return !m.disconnected && (m.join != 0 || m.sync != 0 || absent.pendingSync)
	})
}
