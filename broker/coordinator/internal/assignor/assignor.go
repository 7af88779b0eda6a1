// Package assignor computes target assignments for groups whose partitions the coordinator
// assigns. Assignors are pure: equal input gives equal output, and the input is not modified.
package assignor

import (
	"encoding/binary"
	"slices"

	"sluice/protocol/topicpartition"
	"sluice/protocol/uuid"
)

// Topic is an existing topic.
type Topic struct {
	ID         uuid.UUID
	Partitions int32
}

// Member is one member of a Group.
type Member struct {
	Subscription int                  // index into Group.Subscriptions
	Previous     []topicpartition.Key // the last target; may name partitions that are no longer eligible
}

// Group is an assignor's input.
type Group struct {
	// Subscriptions are the distinct topic sets. Each has at least one member and no duplicates.
	// Members share them, so that a large group does not cost members times topics.
	Subscriptions [][]Topic
	// Members are in the order that breaks ties and in which Range assigns.
	Members []Member
}

// Func assigns each subscribed partition to exactly one subscriber. Element i of the result holds
// the sorted partitions of member i.
type Func func(Group) [][]topicpartition.Key

// ByName maps the names that clients use in group.remote.assignor to assignors.
var ByName = map[string]Func{"uniform": Uniform, "range": Range}

const unowned = -1

// plannedTopic is a topic while it is being assigned.
type plannedTopic struct {
	Topic
	pool   *pool
	owners []int // by partition: an index into pool.members, or unowned
}

// pool holds the topics that have the same subscribers. A group in which every member has the
// same subscription has one pool.
type pool struct {
	members    []int // ascending
	topics     []*plannedTopic
	partitions int
}

// plan is an assignment in progress.
type plan struct {
	topics []*plannedTopic // sorted by ID
	byID   map[uuid.UUID]*plannedTopic
	pools  []*pool
}

func newPlan(g Group) *plan {
	subscribers := make([][]int, len(g.Subscriptions))
	for i, m := range g.Members {
		subscribers[m.Subscription] = append(subscribers[m.Subscription], i)
	}
	p := &plan{byID: map[uuid.UUID]*plannedTopic{}}
	// A topic's signature lists the subscriptions that contain it, four bytes each.
	signatures := map[*plannedTopic][]byte{}
	for s, topics := range g.Subscriptions {
		for _, topic := range topics {
			t := p.byID[topic.ID]
			if t == nil {
				t = &plannedTopic{Topic: topic, owners: slices.Repeat([]int{unowned}, int(topic.Partitions))}
				p.byID[t.ID] = t
				p.topics = append(p.topics, t)
			}
			signatures[t] = binary.BigEndian.AppendUint32(signatures[t], uint32(s))
		}
	}
	slices.SortFunc(p.topics, func(a, b *plannedTopic) int { return a.ID.Compare(b.ID) })
	pools := map[string]*pool{}
	for _, t := range p.topics {
		t.pool = pools[string(signatures[t])]
		if t.pool == nil {
			t.pool = &pool{}
			for s := range slices.Chunk(signatures[t], 4) {
				t.pool.members = append(t.pool.members, subscribers[binary.BigEndian.Uint32(s)]...)
			}
			slices.Sort(t.pool.members)
			pools[string(signatures[t])] = t.pool
			p.pools = append(p.pools, t.pool)
		}
		t.pool.topics = append(t.pool.topics, t)
		t.pool.partitions += len(t.owners)
	}
	return p
}

func (p *plan) result(members int) [][]topicpartition.Key {
	assigned := make([][]topicpartition.Key, members)
	for _, t := range p.topics {
		for index, owner := range t.owners {
			member := t.pool.members[owner]
			assigned[member] = append(assigned[member], topicpartition.Key{TopicID: t.ID, Index: int32(index)})
		}
	}
	return assigned
}
