package group

import (
	"reflect"
	"slices"

	"sluice/protocol/logrecord"
)

// memberRecord returns a copy of the member's record, or the defaults for a new member.
func (g *consumerGroup) memberRecord(id string) logrecord.ConsumerMember {
	if m := g.members[id]; m != nil {
		return m.ConsumerMember
	}
	return logrecord.ConsumerMember{Regex: new(""), RebalanceTimeoutMs: unchangedTimeout}
}

// putMember adds or updates a member and bumps the group epoch if that affects the assignment. It
// reports whether the member's subscription changed.
func (g *consumerGroup) putMember(o *op, cfg *ConsumerConfig, id string, next logrecord.ConsumerMember) (resubscribed bool) {
	before := consumerMember{ConsumerMember: g.memberRecord(id)}
	isNew := g.members[id] == nil
	why := cause{memberID: id}
	if isNew || !reflect.DeepEqual(before.ConsumerMember, next) {
		assignorBefore := g.assignorName(cfg)
		o.write(g, logrecord.KeyConsumerMember, id, &next)
		g.releaseRegex(o, before.regex())

		regex := g.members[id].regex()
		newTopics, newRegex := !slices.Equal(before.Topics, next.Topics), regex != before.regex()
		resubscribed = newTopics || newRegex
		switch {
		case newTopics || (newRegex && !g.isUnresolved(regex)): // otherwise its resolution bumps the epoch
			why.event = subscriptionChanged
			if isNew {
				why.event = memberJoined
			}
		case g.assignorName(cfg) != assignorBefore:
			why.event = assignorChanged
		}
	}
	g.advanceEpoch(o, why)
	if next.Classic == nil { // a classic join has no TopicViewer
		g.refreshRegexes(o)
	}
	return resubscribed
}

// succeedStatic gives a static member's partitions to its new incarnation, without a rebalance.
func (g *consumerGroup) succeedStatic(o *op, old *consumerMember, id string) {
	member, target, inherited := old.ConsumerMember, g.targets[old.id], old.progress
	inherited.epoch, inherited.previousEpoch = joinEpoch, joinEpoch
	o.replaceMember(g, old.id, id, &member, targetRecord(target), inherited.record())
}

// suspendStatic reserves a departing static member's partitions until its session times out. It
// frees those that the member was revoking: the member has stopped, and will never confirm that.
func (g *consumerGroup) suspendStatic(o *op, m *consumerMember) {
	away := m.progress
	away.epoch, away.assigned, away.revoking = staticLeaveEpoch, atEpoch(m.assigned.sorted(), joinEpoch), nil
	o.write(g, logrecord.KeyConsumerCurrentAssignment, m.id, away.record())
	o.stopTimer(&o.timeoutsOf(g, m.id).revoke)
}

// fenceMembers removes distinct members and rebalances the others.
func (g *consumerGroup) fenceMembers(o *op, why cause, ids ...string) {
	for _, id := range ids {
		regex := g.members[id].regex()
		o.deleteMember(g, id)
		g.releaseRegex(o, regex)
	}
	if classic := g.downgrade(o); classic != nil {
		classic.prepareRebalance(o, why)
		return
	}
	g.advanceEpoch(o, why)
	if len(g.members) == 0 {
		o.settleEmpty(g, g.current.Epoch)
	}
}

func (g *consumerGroup) fence(o *op, why cause) { g.fenceMembers(o, why, why.memberID) }
