package group

import (
	"cmp"
	"crypto/sha256"
	"maps"
	"slices"

	"sluice/broker/coordinator/internal/assignor"
	"sluice/protocol/logrecord"
)

// advanceEpoch bumps the group epoch if why names an event or the subscribed topics have changed.
func (g *consumerGroup) advanceEpoch(o *op, why cause) {
	if why.event == "" && g.hashedVersion == o.topics.Version {
		return
	}
	g.hashedVersion = o.topics.Version
	o.onRollback(func() { g.hashedVersion = noVersion })
	hash := o.topics.hash(maps.Keys(g.topics))
	if why.event == "" {
		if hash == g.current.MetadataHash {
			return
		}
		why = cause{event: topicsChanged}
	}
	o.write(g, logrecord.KeyConsumerGroupEpoch, "", &logrecord.ConsumerGroupEpoch{Epoch: g.current.Epoch + 1, MetadataHash: hash})
	if g.legacyTopics != nil {
		o.write(g, logrecord.KeyConsumerGroupTopics, "", nil)
	}
	o.reportRebalance(g.id, g.current.Epoch, why)
}

// updateTarget runs the assignor if the target is stale and the assignment interval has passed.
func (g *consumerGroup) updateTarget(o *op, cfg *ConsumerConfig) {
	if g.target.Epoch >= g.current.Epoch || o.tooSoonToAssign(g.target, cfg.AssignmentIntervalMs, len(g.members)) {
		return
	}
	members := slices.SortedFunc(maps.Values(g.members), assignmentOrder)
	assign := assignor.ByName[g.assignorName(cfg)]
	for i, target := range assign(g.assignorInput(members, o.topics)) {
		if previous, ok := g.targets[members[i].id]; !ok || !slices.Equal(previous, target) {
			o.write(g, logrecord.KeyConsumerTargetAssignment, members[i].id, targetRecord(target))
		}
	}
	o.write(g, logrecord.KeyConsumerTargetEpoch, "", &logrecord.TargetEpoch{Epoch: g.current.Epoch, TimestampMs: o.nowMs})
}

// assignmentOrder puts static members first, by instance ID, so that their ranges survive restarts.
func assignmentOrder(a, b *consumerMember) int {
	switch {
	case a.InstanceID != nil && b.InstanceID != nil:
		return cmp.Compare(*a.InstanceID, *b.InstanceID)
	case a.InstanceID != nil:
		return -1
	case b.InstanceID != nil:
		return 1
	}
	return cmp.Compare(a.id, b.id)
}

func (g *consumerGroup) assignorInput(members []*consumerMember, topics *Topics) assignor.Group {
	input := assignor.Group{Members: make([]assignor.Member, len(members))}
	seen := map[[sha256.Size]byte]int{}
	for i, m := range members {
		if _, ok := seen[m.subscription]; !ok {
			seen[m.subscription] = len(input.Subscriptions)
			var existing []assignor.Topic
			for _, name := range sortedSet(slices.Concat(m.Topics, g.matches(m.regex()))) {
				if t, ok := topics.ByName(name); ok {
					existing = append(existing, assignor.Topic{ID: t.ID, Partitions: t.Partitions})
				}
			}
			input.Subscriptions = append(input.Subscriptions, existing)
		}
		input.Members[i] = assignor.Member{Subscription: seen[m.subscription], Previous: g.targets[m.id]}
	}
	return input
}

// assignorName returns the configured assignor that most members request, or else the default.
func (g *consumerGroup) assignorName(cfg *ConsumerConfig) string {
	if name := javaMapMax(cfg.Assignors, g.assignors); g.assignors[name] > 0 {
		return name
	}
	return cfg.Assignors[0]
}
