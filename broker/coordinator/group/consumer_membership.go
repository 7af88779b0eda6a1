package group

import (
	"reflect"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/protocol/logrecord"
)

func (g *consumerGroup) checkCapacity(cfg *ConsumerConfig, id string, instanceID *string) error {
	if len(g.members) >= cfg.MaxSize && g.members[id] == nil && g.staticMember(instanceID) == nil {
		return errorf(kerr.GroupMaxSizeReached, "The consumer group has reached its maximum capacity of %d members.", cfg.MaxSize)
	}
	return nil
}

// memberRecord returns a copy of the member's record, or the defaults for a new member.
func (g *consumerGroup) memberRecord(id string) logrecord.ConsumerMember {
	if m := g.members[id]; m != nil {
		return m.ConsumerMember
	}
	return logrecord.ConsumerMember{Regex: new(""), RebalanceTimeoutMs: unchangedTimeout}
}

// putMember adds or updates a member and bumps the group epoch if that affects the assignment. It
// reports whether the member's subscription changed.
func (o *op) putMember(g *consumerGroup, cfg *ConsumerConfig, id string, next logrecord.ConsumerMember) (resubscribed bool) {
	before := consumerMember{ConsumerMember: g.memberRecord(id)}
	isNew := g.members[id] == nil
	why := cause{memberID: id}
	if isNew || !reflect.DeepEqual(before.ConsumerMember, next) {
		assignorBefore := g.assignorName(cfg)
		o.write(g, logrecord.KeyConsumerMember, id, &next)
		o.releaseRegex(g, before.regex())

		regex := g.members[id].regex()
		newTopics, newRegex := !slices.Equal(before.Topics, next.Topics), regex != before.regex()
		resubscribed = newTopics || newRegex
		switch {
		case newTopics || newRegex && !g.isUnresolved(regex): // otherwise its resolution bumps the epoch
			why.event = subscriptionChanged
			if isNew {
				why.event = memberJoined
			}
		case g.assignorName(cfg) != assignorBefore:
			why.event = assignorChanged
		}
	}
	o.advanceEpoch(g, why)
	if next.Classic == nil { // a classic join has no TopicViewer
		o.refreshRegexes(g)
	}
	return resubscribed
}

// succeedStatic gives a static member's partitions to its new incarnation, without a rebalance.
func (o *op) succeedStatic(g *consumerGroup, old *consumerMember, id string) {
	member, target, inherited := old.ConsumerMember, g.targets[old.id], old.progress
	inherited.epoch, inherited.previousEpoch = joinEpoch, joinEpoch
	o.deleteMember(g, old.id)
	o.write(g, logrecord.KeyConsumerMember, id, &member)
	o.write(g, logrecord.KeyConsumerTargetAssignment, id, targetRecord(target))
	o.write(g, logrecord.KeyConsumerCurrentAssignment, id, inherited.record())
}

// suspendStatic reserves a departing static member's partitions until its session times out.
func (o *op) suspendStatic(g *consumerGroup, m *consumerMember) {
	away := m.progress
	away.epoch, away.assigned, away.revoking = staticLeaveEpoch, atEpoch(m.assigned.sorted(), joinEpoch), nil
	o.write(g, logrecord.KeyConsumerCurrentAssignment, m.id, away.record())
	o.stopTimer(&o.timeoutsOf(g, m.id).revoke)
}

// fenceMembers removes distinct members and rebalances the others.
func (o *op) fenceMembers(g *consumerGroup, why cause, ids ...string) {
	for _, id := range ids {
		regex := g.members[id].regex()
		o.deleteMember(g, id)
		o.releaseRegex(g, regex)
	}
	if classic := o.downgrade(g); classic != nil {
		o.prepareRebalance(classic, why)
		return
	}
	o.advanceEpoch(g, why)
	if len(g.members) == 0 {
		// Without a timestamp, the next member does not wait for the assignment interval.
		o.write(g, logrecord.KeyConsumerTargetEpoch, "", &logrecord.TargetEpoch{Epoch: g.current.Epoch})
	}
}

func (o *op) deleteMember(g *consumerGroup, id string) {
	for _, recordType := range memberRecordTypes {
		o.write(g, recordType, id, nil)
	}
	o.dropTimeouts(g, id)
}
