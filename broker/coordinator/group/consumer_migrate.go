package group

import (
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/coordinator/machine"
	"sluice/protocol/logrecord"
	"sluice/protocol/topicpartition"
)

func errUpgrade(id, because string) error {
	return errorf(kerr.GroupIDNotFound, "Cannot upgrade classic group %s to consumer group because %s.", id, because)
}

// upgrade converts a classic group into a consumer group in which every member keeps its
// partitions. After an error the caller must roll the operation back.
func (g *classicGroup) upgrade(o *op, cfg *ConsumerConfig) (*consumerGroup, error) {
	switch {
	case !cfg.Upgrade:
		return nil, errUpgrade(g.id, "online upgrade is disabled")
	case !g.usesConsumerProtocol():
		return nil, errUpgrade(g.id, "the group does not use the consumer embedded protocol")
	case len(g.members) > cfg.MaxSize:
		return nil, errUpgrade(g.id, "the group size exceeds the consumer group maximum size")
	}
	epoch := max(g.generation, initialGroupEpoch)
	members, err := g.upgradedMembers(o, epoch)
	if err != nil {
		return nil, err
	}
	// Members at a barrier join again. Their sessions restart in case the upgrade is rolled back.
	for _, m := range g.members {
		if m.join != 0 {
			g.answerJoin(o, m, joinError(m.id, kerr.RebalanceInProgress))
			o.restartHeartbeat(m, m.sessionTimeoutMs)
		}
		g.releaseSync(o, m, syncError(kerr.RebalanceInProgress))
	}

	upgraded := newConsumerGroup(g.id)
	o.replaceGroup(upgraded.id, upgraded)
	for _, m := range members {
		o.write(upgraded, logrecord.KeyConsumerMember, m.id, &m.ConsumerMember)
		o.write(upgraded, logrecord.KeyConsumerTargetAssignment, m.id, targetRecord(m.assigned.sorted()))
		o.write(upgraded, logrecord.KeyConsumerCurrentAssignment, m.id, m.record())
	}
	// Without a metadata hash the group rebalances, as it must if its assignment is unfinished.
	current := &logrecord.ConsumerGroupEpoch{Epoch: epoch}
	if g.state == stateStable && upgraded.isFullyAssigned(o.topics) {
		current.MetadataHash = o.topics.hash(maps.Keys(upgraded.topics))
	}
	o.write(upgraded, logrecord.KeyConsumerGroupEpoch, "", current)
	o.write(upgraded, logrecord.KeyConsumerTargetEpoch, "", &logrecord.TargetEpoch{Epoch: epoch})
	upgraded.resume(o)
	return upgraded, nil
}

// isFullyAssigned reports whether members hold all subscribed partitions, and only their own topics.
func (g *consumerGroup) isFullyAssigned(topics *Topics) bool {
	for name := range g.topics {
		topic, _ := topics.ByName(name)
		for index := range topic.Partitions {
			if g.owners[topicpartition.Key{TopicID: topic.ID, Index: index}] == 0 {
				return false
			}
		}
	}
	return !g.hasUnsubscribedTarget("", topics)
}

func (g *classicGroup) upgradedMembers(o *op, epoch int32) ([]*consumerMember, error) {
	var members []*consumerMember
	var reports []ownership
	taken := partitionEpochs{}
	for _, m := range g.members {
		// A member that joined in the current rebalance may not offer the group's last protocol.
		chosen := slices.IndexFunc(m.protocols, func(p protocol) bool { return g.protocol != nil && p.name == *g.protocol })
		subscription, ok := parseSubscription(m.protocols[max(chosen, 0)].metadata)
		var assignment kmsg.ConsumerMemberAssignment
		if !ok || len(m.assignment) > 0 && assignment.ReadFrom(m.assignment) != nil {
			return nil, errUpgrade(g.id, "the embedded consumer protocol is malformed")
		}
		assigned := o.topics.decodeAssignment(&assignment, epoch)
		if len(assignment.UserData) > 0 || slices.ContainsFunc(assigned.sorted(), taken.has) {
			return nil, errUpgrade(g.id, "an unsupported custom assignor is in use. "+
				"Please refer to the documentation or switch to a default assignor before re-attempting the upgrade")
		}
		maps.Copy(taken, assigned)
		reports = append(reports, o.topics.ownership(subscription))
		members = append(members, &consumerMember{
			id:         m.id,
			InstanceID: m.instanceID, RackID: subscription.Rack, ClientID: m.clientID, ClientHost: m.clientHost,
			Topics: subscription.Topics, Regex: new(""), RebalanceTimeoutMs: m.rebalanceTimeoutMs,
			Classic: encodeProtocols(m.sessionTimeoutMs, m.protocols),
			epoch:   epoch, previousEpoch: epoch, assigned: assigned,
		})
	}
	// A cooperative member keeps consuming during a rebalance, when the group may have no assignment
	// for it. It keeps the partitions that it last reported, unless another member has them.
	for i, owned := range reports {
		for p := range owned.all {
			if !taken.has(p) {
				members[i].assigned[p], taken[p] = epoch, epoch
			}
		}
	}
	return members, nil
}

// mayDowngrade reports whether all members are classic and may form a classic group.
func (g *consumerGroup) mayDowngrade(o *op) bool {
	size := len(g.members)
	return g.classicMembers == size && size <= o.cfg.MaxSize && o.env.Consumer(g.id).Downgrade &&
		slices.Contains(slices.Collect(maps.Values(g.protocols)), size)
}

// downgrade converts g into a stable classic group in which every member keeps its partitions. It
// returns nil if g remains a consumer group.
func (g *consumerGroup) downgrade(o *op) *classicGroup {
	if !g.mayDowngrade(o) {
		return nil
	}
	classic := newClassicGroup(g.id, o.nowMs)
	for _, id := range sortedKeys(g.members) {
		m := g.members[id]
		classic.add(&member{
			id: id, instanceID: m.InstanceID, clientID: m.ClientID, clientHost: m.ClientHost,
			rebalanceTimeoutMs: m.RebalanceTimeoutMs, sessionTimeoutMs: m.Classic.SessionTimeoutMs,
			protocols: decodeProtocols(m.Classic),
		}, consumerProtocolType)
	}
	classic.state, classic.generation, classic.protocol = stateStable, g.current.Epoch, new(classic.selectProtocol())
	classic.computeSubscribed()
	for _, m := range classic.members {
		classic.assign(m, o.topics.encodeAssignment(g.members[m.id].held(), m.metadata(*classic.protocol)))
	}
	record := groupRecord(classic, nil)
	if !o.fits(slices.Concat(o.effects.Records, g.tombstones(), []machine.Record{record})...) {
		return nil
	}
	o.replaceGroup(g.id, classic)
	o.writeLive(record)
	classic.resume(o)
	return classic
}
