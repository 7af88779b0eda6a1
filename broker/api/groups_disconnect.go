package api

import (
	"context"

	"sluice/broker/api/pipeline"
	"sluice/broker/coordinator/group"
	"sluice/broker/coordinator/machine"
	"sluice/broker/server"
)

// groupConnection is a connection that a member of a classic group has used.
type groupConnection struct {
	groupID string
	conn    *server.Conn
}

// watchMember tells the machine which connection a member uses, and later that its client has closed
// it. It runs inside the operation of the member's request, so the close cannot overtake that.
func (h *Handlers) watchMember(c *pipeline.Context, m *group.Machine, groupID, memberID string) {
	if h.DisconnectGraceMs == 0 || c.Request == nil {
		return
	}
	used := groupConnection{groupID, c.Request.Conn}
	isMember := m.MemberConnected(groupID, memberID, used.conn)
	if !isMember {
		return
	}
	_, watched := h.groupConnections.LoadOrStore(used, nil)
	if !watched {
		context.AfterFunc(used.conn.Context(), func() { h.reportDisconnect(used) })
	}
}

func (h *Handlers) reportDisconnect(closed groupConnection) {
	h.groupConnections.Delete(closed)
	// An injected error or delay makes a live client close its connection, and keeps it from returning.
	if !closed.conn.ClosedByClient() || h.Faults.Armed() {
		return
	}
	h.submitGroup(closed.groupID, func(m *group.Machine, nowMs int64) (machine.Effects, error) {
		m.ClientDisconnected(closed.groupID, closed.conn, nowMs+h.DisconnectGraceMs)
		return machine.Effects{}, nil
	}, func(error) {}) // after a failure, the session timeout applies
}
