package group

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/coordinator/machine"
)

// Heartbeat renews a member's session. It returns kerr.RebalanceInProgress if the member must
// rejoin.
func (m *Machine) Heartbeat(nowMs int64, req *kmsg.HeartbeatRequest) (machine.Effects, error) {
	o := m.begin(nowMs)
	if g := m.consumer(req.Group); g != nil {
		err := g.heartbeatAsClassic(o, req)
		return o.effects, err
	}
	g := m.classic(req.Group)
	if g == nil {
		return o.effects, kerr.UnknownMemberID
	}
	if err := g.validateMember(req.MemberID, req.InstanceID); err != nil {
		return o.effects, err
	}
	// A member that has missed a rebalance would otherwise go on consuming its old partitions.
	if req.Generation != g.generation {
		return o.effects, kerr.IllegalGeneration
	}
	member := g.byID[req.MemberID]
	o.restartHeartbeat(member, member.sessionTimeoutMs)
	if g.state == statePreparingRebalance {
		return o.effects, kerr.RebalanceInProgress
	}
	return o.effects, nil
}

// restartHeartbeat makes a member's session expire timeoutMs from now.
func (o *op) restartHeartbeat(member *member, timeoutMs int32) {
	o.timers.Schedule(&member.heartbeat, o.nowMs+int64(timeoutMs))
}

// expireHeartbeat removes a member whose session has timed out, unless it is waiting at a barrier.
func (g *classicGroup) expireHeartbeat(o *op, member *member) {
	if member.hasSatisfiedHeartbeat() {
		return
	}
	g.evict(o, member, sessionTimedOut)
}

// evict removes a member that has not asked to leave, and lets the others rebalance without it.
func (g *classicGroup) evict(o *op, member *member, event string) {
	g.removeMember(o, member, kerr.UnknownMemberID)
	switch g.state {
	case stateStable, stateCompletingRebalance:
		g.rebalanceOrCompleteJoin(o, cause{event: event, memberID: member.id})
	case statePreparingRebalance:
		if g.hasAllMembersJoined() {
			g.completeJoin(o)
		}
	}
}
