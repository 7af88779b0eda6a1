package group

import (
	"github.com/twmb/franz-go/pkg/kerr"
)

// minLeaderlessWaitMs is the minimum wait for absent static members. With a rebalance timeout of
// zero, the join timer would otherwise fire in a loop and their sessions would never expire.
const minLeaderlessWaitMs = 100

// rebalanceOrCompleteJoin starts a rebalance, or tries to complete the join phase of the current
// one.
func (g *classicGroup) rebalanceOrCompleteJoin(o *op, why cause) {
	if g.canRebalance() {
		g.prepareRebalance(o, why)
		return
	}
	g.completeJoinIfAllJoined(o)
}

// prepareRebalance opens the join barrier. An empty group's first rebalance waits for
// group.initial.rebalance.delay.ms, because members tend to start together.
func (g *classicGroup) prepareRebalance(o *op, why cause) {
	o.reportRebalance(g.id, g.generation+1, why)
	if g.state == stateCompletingRebalance {
		g.abandonAssignment(o, kerr.RebalanceInProgress)
	}
	g.clearAllPendingSync()
	o.timers.Cancel(&g.sync)

	initial := g.state == stateEmpty
	g.transitionTo(statePreparingRebalance, o.nowMs)
	if initial {
		delay := int64(o.cfg.InitialRebalanceDelayMs)
		g.extendInitialJoin(o, delay, max(int64(g.rebalanceTimeoutMs())-delay, 0))
		return
	}
	if g.hasAllMembersJoined() {
		g.completeJoin(o)
		return
	}
	g.startJoinTimer(o, 0)
}

func (g *classicGroup) startJoinTimer(o *op, minMs int64) {
	o.timers.Cancel(&g.join)
	g.join.Value = func(o *op) { g.completeJoin(o) }
	o.timers.Schedule(&g.join, o.nowMs+max(int64(g.rebalanceTimeoutMs()), minMs))
}

// extendInitialJoin keeps the first barrier open for delayMs; remainingMs is how much longer it may
// stay open after that.
func (g *classicGroup) extendInitialJoin(o *op, delayMs, remainingMs int64) {
	o.timers.Cancel(&g.join)
	g.join.Value = func(o *op) { g.extendOrCompleteInitialJoin(o, delayMs, remainingMs) }
	o.timers.Schedule(&g.join, o.nowMs+delayMs)
}

// extendOrCompleteInitialJoin closes the first barrier unless a member joined during the last
// delay.
func (g *classicGroup) extendOrCompleteInitialJoin(o *op, delayMs, remainingMs int64) {
	if !g.newMemberAdded || remainingMs == 0 {
		g.completeJoin(o)
		return
	}
	g.newMemberAdded = false
	g.extendInitialJoin(o, min(int64(o.cfg.InitialRebalanceDelayMs), remainingMs), max(remainingMs-delayMs, 0))
}

// completeJoinIfAllJoined closes the barrier once all members have rejoined. Until then, one of
// them may be consuming partitions that the leader would give to another. The initial rebalance
// waits for its timer instead.
func (g *classicGroup) completeJoinIfAllJoined(o *op) {
	if g.state == statePreparingRebalance && g.previousState != stateEmpty && g.hasAllMembersJoined() {
		g.completeJoin(o)
	}
}

// completeJoin closes the join barrier and starts the next generation. It removes the dynamic
// members that have not rejoined, or they would get partitions that nobody reads. A static member
// may be restarting, and keeps its place until its session times out.
func (g *classicGroup) completeJoin(o *op) {
	o.timers.Cancel(&g.join)
	for i := 0; i < len(g.members); {
		if member := g.members[i]; member.join == 0 && member.instanceID == nil {
			g.removeMember(o, member, kerr.UnknownMemberID)
			continue
		}
		i++
	}
	if !g.electJoinedLeader() && len(g.members) > 0 {
		g.startJoinTimer(o, minLeaderlessWaitMs) // only absent static members remain; wait for one to lead
		return
	}
	g.nextGeneration(o.nowMs)
	if g.state == stateEmpty {
		o.writeLive(groupRecord(g, nil))
		return
	}
	for _, member := range g.members {
		g.answerJoin(o, member, g.joinResponse(member))
		o.restartHeartbeat(member, member.sessionTimeoutMs)
		member.isNew = false
		g.setPendingSync(member)
	}
	o.timers.Schedule(&g.sync, o.nowMs+int64(g.rebalanceTimeoutMs()))
}
