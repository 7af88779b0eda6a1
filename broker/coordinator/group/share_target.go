package group

import (
	"maps"
	"math"
	"slices"

	"sluice/broker/coordinator/internal/assignor"
	"sluice/protocol/ext/queuewire"
	"sluice/protocol/logrecord"
	"sluice/protocol/topicpartition"
)

// assignable narrows topics.ByName to each topic's leading initialized partitions.
func (g *shareGroup) assignable(topics *Topics) *Topics {
	return &Topics{ByName: func(name string) (TopicLayout, bool) {
		t, _ := topics.ByName(name)
		t.Partitions = min(t.Partitions, g.partitions.initialized.prefix(t.ID))
		return t, t.Partitions > 0
	}}
}

// advanceEpoch bumps the group epoch if why names an event, or if subscribed partitions have
// been created, initialized or deleted. It returns the event, if there is one.
func (g *shareGroup) advanceEpoch(o *op, why cause) (event string) {
	if why.event == "" && g.hashedVersion == o.topics.Version {
		return ""
	}
	g.hashedVersion = o.topics.Version
	o.onRollback(func() { g.hashedVersion = noVersion })
	// The upper half of the hash covers the topics, the lower half their initialized partitions.
	hash := o.topics.hash(maps.Keys(g.topics))<<32 | g.assignable(o.topics).hash(maps.Keys(g.topics))&math.MaxUint32
	if why.event == "" {
		if hash == g.current.MetadataHash {
			return ""
		}
		if hash>>32 == g.current.MetadataHash>>32 && g.target.Epoch < g.current.Epoch {
			// The pending target will include the new partitions, so they need no epoch of their own.
			o.write(g, logrecord.KeyShareGroupEpoch, "", &logrecord.ShareGroupEpoch{Epoch: g.current.Epoch, MetadataHash: hash})
			return topicsChanged
		}
		why = cause{event: topicsChanged}
	}
	o.write(g, logrecord.KeyShareGroupEpoch, "", &logrecord.ShareGroupEpoch{Epoch: g.current.Epoch + 1, MetadataHash: hash})
	o.reportRebalance(g.id, g.current.Epoch, why)
	return why.event
}

// updateTarget runs the assignor if the target is stale and the assignment interval has passed.
func (g *shareGroup) updateTarget(o *op, cfg *ShareConfig) {
	if g.target.Epoch >= g.current.Epoch || o.tooSoonToAssign(g.target, cfg.AssignmentIntervalMs, len(g.members)) {
		return
	}
	ids := sortedKeys(g.members)
	input := g.assignorInput(ids, g.assignable(o.topics))
	for i, target := range assignor.Simple(input) {
		if g.targets[ids[i]] == nil || !slices.Equal(input.Members[i].Previous, target) {
			o.write(g, logrecord.KeyShareTargetAssignment, ids[i], targetRecord(target))
		}
	}
	o.write(g, logrecord.KeyShareTargetEpoch, "", &logrecord.TargetEpoch{Epoch: g.current.Epoch, TimestampMs: o.nowMs})
}

func (g *shareGroup) assignorInput(ids []string, topics *Topics) (input assignor.Group) {
	seen := map[string]int{} // by the concatenated topic IDs
	for _, id := range ids {
		subscribed := g.subscription(id, topics)
		var key []byte
		for _, t := range subscribed {
			key = append(key, t.ID[:]...)
		}
		if _, ok := seen[string(key)]; !ok {
			seen[string(key)] = len(input.Subscriptions)
			input.Subscriptions = append(input.Subscriptions, subscribed)
		}
		input.Members = append(input.Members, assignor.Member{Subscription: seen[string(key)], Previous: flatten(g.targets[id])})
	}
	return input
}

// subscription returns those of the topics to which a member subscribes.
func (g *shareGroup) subscription(id string, topics *Topics) (subscribed []assignor.Topic) {
	for _, name := range g.members[id].Topics {
		if t, ok := topics.ByName(name); ok {
			subscribed = append(subscribed, assignor.Topic{ID: t.ID, Partitions: t.Partitions})
		}
	}
	return subscribed
}

// reconcile moves a member to its target, less the topics that it no longer subscribes to. A queue's
// worker may get further partitions. It reports whether the member's partitions changed.
func (g *shareGroup) reconcile(o *op, cfg *ShareConfig, req *ShareHeartbeatRequest, rebalanced bool) bool {
	id := req.MemberID
	next := *g.assignment(id)
	behind := next.MemberEpoch != g.target.Epoch
	// No epoch changes when a group becomes a queue, or when a worker ceases to take any partition.
	if !behind && !rebalanced && !cfg.Queue {
		return false
	}
	target := slices.DeleteFunc(flatten(g.targets[id]), func(p topicpartition.Key) bool {
		t, exists := o.topics.ByID(p.TopicID)
		_, subscribed := slices.BinarySearch(g.members[id].Topics, t.Name)
		return !exists || !subscribed
	})
	if cfg.Queue && queuewire.Get[queuewire.AnyPartition](&req.UnknownTags) != nil {
		target = assignor.Widen(target, g.subscription(id, g.assignable(o.topics)))
	}
	changed := !slices.Equal(target, flatten(&next.TargetAssignment))
	if behind {
		next.PreviousMemberEpoch, next.MemberEpoch = next.MemberEpoch, g.target.Epoch
	}
	if behind || changed {
		next.Topics = groupByTopic(target)
		o.write(g, logrecord.KeyShareCurrentAssignment, id, &next)
	}
	return changed
}
