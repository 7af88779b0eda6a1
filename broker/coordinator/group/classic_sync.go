package group

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/coordinator/machine"
)

// SyncGroup returns a member's assignment, as an Answer holding a *kmsg.SyncGroupResponse. It
// retains the assignments in the leader's request, so the caller must not modify them.
func (m *Machine) SyncGroup(nowMs int64, req *kmsg.SyncGroupRequest, t machine.Token) (machine.Effects, error) {
	o := m.begin(nowMs)
	if g := m.consumer(req.Group); g != nil {
		o.answer(t, g.syncAsClassic(o, req))
		return o.effects, nil
	}
	g := m.classic(req.Group)
	if g == nil || g.state == stateEmpty {
		o.answer(t, syncError(kerr.UnknownMemberID))
		return o.effects, nil
	}
	if err := g.validateSync(req); err != nil {
		o.answer(t, syncError(err))
		return o.effects, nil
	}
	member := g.byID[req.MemberID]
	switch g.state {
	case statePreparingRebalance:
		o.answer(t, syncError(kerr.RebalanceInProgress))
	case stateCompletingRebalance:
		// Complete an earlier request from another connection. Kafka never responds to it.
		o.answerSync(member, syncError(kerr.RebalanceInProgress))
		member.sync = t
		g.arrivedAtSync(o, member)
		// The leader's retry may bring another assignment. The members would get the first, and a
		// new coordinator would load the second.
		if g.isLeader(member) && g.storedGeneration != g.generation {
			g.storeAssignment(o, req.GroupAssignment)
		}
	case stateStable:
		g.arrivedAtSync(o, member)
		o.answer(t, g.syncResponse(member))
	}
	return o.effects, nil
}

func (g *classicGroup) validateSync(req *kmsg.SyncGroupRequest) error {
	if err := g.validateMember(req.MemberID, req.InstanceID); err != nil {
		return err
	}
	// A leader's delayed request would give this generation the assignment of an earlier one.
	if req.Generation != g.generation {
		return kerr.IllegalGeneration
	}
	contradicts := func(a, b *string) bool { return a != nil && b != nil && *a != *b }
	if contradicts(req.ProtocolType, g.typeOrNil()) || contradicts(req.Protocol, g.protocol) {
		return kerr.InconsistentGroupProtocol
	}
	return nil
}

// arrivedAtSync notes that a member of this generation has sent SyncGroup.
func (g *classicGroup) arrivedAtSync(o *op, member *member) {
	g.clearPendingSync(member)
	if g.pendingSync == 0 {
		o.timers.Cancel(&g.sync)
	}
}

// storeAssignment logs the leader's assignment. Members receive it after the commit, unless the
// group has started another rebalance.
func (g *classicGroup) storeAssignment(o *op, decided []kmsg.SyncGroupRequestGroupAssignment) {
	assignment := make(map[string][]byte, len(decided))
	for _, a := range decided {
		if g.byID[a.MemberID] != nil {
			assignment[a.MemberID] = a.MemberAssignment
		}
	}
	record := groupRecord(g, assignment)
	if !o.fits(record) {
		o.effects.Omitted = []machine.Record{record}
		g.abandonAssignment(o, kerr.UnknownServerError)
		g.rebalanceOrCompleteJoin(o, cause{event: assignmentNotStored})
		return
	}
	o.writeLive(record)
	g.storedGeneration = g.generation
	m, generation := o.Machine, g.generation
	o.effects.Settled = func(nowMs int64, err error) machine.Effects {
		o := m.begin(nowMs)
		// If a rebalance began during the write, the waiting members belong to a later generation,
		// which must get only its own assignment.
		superseded := g.state != stateCompletingRebalance || g.generation != generation
		if m.groups[g.id] != g || superseded {
			return o.effects
		}
		if err != nil {
			g.abandonAssignment(o, machine.OperationError(err))
			g.rebalanceOrCompleteJoin(o, cause{event: assignmentNotStored})
			return o.effects
		}
		for _, member := range g.members {
			g.assign(member, assignment[member.id])
			g.releaseSync(o, member, g.syncResponse(member))
		}
		g.transitionTo(stateStable, nowMs)
		return o.effects
	}
}

// abandonAssignment clears the assignment and fails the parked SyncGroup requests.
func (g *classicGroup) abandonAssignment(o *op, err error) {
	for _, member := range g.members {
		g.assign(member, nil)
		g.releaseSync(o, member, syncError(err))
	}
}

// releaseSync completes a member's parked SyncGroup and renews its session.
func (g *classicGroup) releaseSync(o *op, member *member, response *kmsg.SyncGroupResponse) {
	if member.sync != 0 {
		o.answerSync(member, response)
		o.restartHeartbeat(member, member.sessionTimeoutMs)
	}
}

func (o *op) answerSync(member *member, response *kmsg.SyncGroupResponse) {
	if member.sync != 0 {
		o.answer(member.sync, response)
		member.sync = 0
	}
}

func (g *classicGroup) syncResponse(member *member) *kmsg.SyncGroupResponse {
	r := &kmsg.SyncGroupResponse{ProtocolType: g.typeOrNil(), Protocol: g.protocol, MemberAssignment: member.assignment}
	return r
}

func syncError(err error) *kmsg.SyncGroupResponse {
	r := &kmsg.SyncGroupResponse{ErrorCode: codeOf(err), MemberAssignment: []byte{}}
	return r
}

// expirePendingSync removes the members of this generation that have not sent SyncGroup in time.
func (g *classicGroup) expirePendingSync(o *op) {
	if (g.state != stateCompletingRebalance && g.state != stateStable) || g.pendingSync == 0 {
		return
	}
	for i := 0; i < len(g.members); {
		if member := g.members[i]; member.pendingSync {
			g.removeMember(o, member, kerr.UnknownMemberID)
			continue
		}
		i++
	}
	g.prepareRebalance(o, cause{event: syncTimedOut})
}
