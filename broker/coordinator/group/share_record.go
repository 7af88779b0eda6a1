package group

import (
	"cmp"
	"maps"
	"slices"
	"sort"

	"sluice/broker/coordinator/machine"
	"sluice/protocol/logrecord"
	"sluice/protocol/topicpartition"
	"sluice/protocol/uuid"
)

func (g *shareGroup) swap(key logrecord.GroupStateKey, value logrecord.GroupStateValue) (previous logrecord.GroupStateValue) {
	switch key.Type {
	case logrecord.KeyShareGroupEpoch:
		previous = new(g.current)
		g.current = *value.(*logrecord.ShareGroupEpoch)
	case logrecord.KeyShareTargetEpoch:
		previous = g.swapTargetEpoch(value)
	case logrecord.KeyShareMember:
		g.indexSubscription(key.Item, -1)
		previous = swapShareItem(g.members, key.Item, value)
		g.indexSubscription(key.Item, 1)
	case logrecord.KeyShareTargetAssignment:
		previous = swapShareItem(g.targets, key.Item, value)
	case logrecord.KeyShareCurrentAssignment:
		previous = swapShareItem(g.assignments, key.Item, value)
	case logrecord.KeySharePartitions:
		previous = g.partitions.record()
		v, _ := value.(*logrecord.SharePartitions)
		g.partitions, g.hashedVersion = decodeSharePartitions(cmp.Or(v, &logrecord.SharePartitions{})), noVersion
	}
	return previous
}

func swapShareItem[V logrecord.GroupStateValue](items map[string]V, id string, value logrecord.GroupStateValue) (previous logrecord.GroupStateValue) {
	if old, ok := items[id]; ok {
		previous = old
		delete(items, id)
	}
	if v, ok := value.(V); ok {
		items[id] = v
	}
	return previous
}

func (g *shareGroup) indexSubscription(memberID string, n int) {
	if m := g.members[memberID]; m != nil {
		for _, name := range m.Topics {
			g.topics.add(name, n)
		}
	}
}

// tombstones deletes an empty group, in the order that Kafka's loader requires.
func (g *shareGroup) tombstones() []machine.Record {
	return []machine.Record{
		&stateRecord{key: g.key(logrecord.KeyShareTargetEpoch, "")},
		&stateRecord{key: g.key(logrecord.KeySharePartitions, "")},
		&stateRecord{key: g.key(logrecord.KeyShareGroupEpoch, "")},
	}
}

// flatten returns the sorted partitions of an assignment, which may be nil.
func flatten(a *logrecord.TargetAssignment) []topicpartition.Key {
	if a == nil {
		return nil
	}
	return decodeEpochs(a.Topics, 0).sorted()
}

// sharePartitions is logrecord.SharePartitions, indexed by topic ID.
type sharePartitions struct{ initializing, initialized, deleting shareTopics }

func decodeSharePartitions(v *logrecord.SharePartitions) sharePartitions {
	index := func(list []logrecord.ShareTopic) shareTopics {
		topics := shareTopics{}
		for _, t := range list {
			topics.add(t)
		}
		return topics
	}
	return sharePartitions{index(v.Initializing), index(v.Initialized), index(v.Deleting)}
}

func (p sharePartitions) record() *logrecord.SharePartitions {
	return &logrecord.SharePartitions{Initializing: p.initializing.list(), Initialized: p.initialized.list(), Deleting: p.deleting.list()}
}

func (p sharePartitions) clone() sharePartitions {
	return sharePartitions{maps.Clone(p.initializing), maps.Clone(p.initialized), maps.Clone(p.deleting)}
}

// all returns every topic for which the share coordinator may have state.
func (p sharePartitions) all() shareTopics {
	all := maps.Clone(p.deleting)
	maps.Copy(all, p.initializing)
	maps.Copy(all, p.initialized)
	return all
}

// has reports whether all would return a topic.
func (p sharePartitions) has(topic uuid.UUID) bool {
	_, initializing := p.initializing[topic]
	_, initialized := p.initialized[topic]
	_, deleting := p.deleting[topic]
	return initializing || initialized || deleting
}

func (p sharePartitions) forget(topic uuid.UUID) {
	delete(p.initializing, topic)
	delete(p.initialized, topic)
	delete(p.deleting, topic)
}

// shareTopics is a set of partitions. Each topic's list is sorted and immutable.
type shareTopics map[uuid.UUID]logrecord.ShareTopic

func (s shareTopics) add(t logrecord.ShareTopic) {
	t.Partitions = slices.Concat(s[t.ID].Partitions, t.Partitions)
	slices.Sort(t.Partitions)
	t.Partitions = slices.Compact(t.Partitions)
	s[t.ID] = t
}

// missing returns the partitions of t that are not in the set.
func (s shareTopics) missing(t logrecord.ShareTopic) logrecord.ShareTopic {
	t.Partitions = slices.DeleteFunc(slices.Clone(t.Partitions), func(index int32) bool {
		_, found := slices.BinarySearch(s[t.ID].Partitions, index)
		return found
	})
	return t
}

// prefix returns the first partition of a topic that is not in the set.
func (s shareTopics) prefix(topic uuid.UUID) int32 {
	partitions := s[topic].Partitions
	return int32(sort.Search(len(partitions), func(i int) bool { return int(partitions[i]) > i }))
}

func (s shareTopics) list() []logrecord.ShareTopic {
	return slices.SortedFunc(maps.Values(s), func(a, b logrecord.ShareTopic) int { return a.ID.Compare(b.ID) })
}
