package share

// Retention must know what the queues still need, but only the group coordinators know which topics a queue
// reads. So every broker's sweep asks them, and leaves the result here. A follower learns no position: it
// keeps a queue's topic until the leader has advanced the log start offset.

import (
	"math"

	"sluice/protocol/ext/owntopic"
	"sluice/protocol/topicpartition"
	"sluice/replication/metadata"
)

// Needs is what the queues need, as of a sweep. It is immutable.
type Needs struct {
	Started map[string]bool // the queues that read a topic
	Topics  map[string]bool // the topics that they read
	// From is the first offset that one of them needs, in the partitions that this broker leads.
	From map[topicpartition.Key]int64
}

// SetNeeds replaces the needs.
func (l *Leader) SetNeeds(n *Needs) { l.needs.Store(n) }

// Queued reports whether a queue may read a topic.
func (l *Leader) Queued(topic string) bool {
	n := l.needs.Load()
	switch {
	case owntopic.Is(topic):
		return false
	case n == nil: // not every coordinator has answered since this broker's start
		return l.AnyQueue()
	}
	// A queue that is new, or has lost its group, starts at the first record of its own topic.
	return n.Topics[topic] || !n.Started[topic] && l.Config().IsQueue(l.Image(), topic)
}

// NeededFrom returns the offset below which no queue needs a record of a partition.
func (l *Leader) NeededFrom(topic string, id topicpartition.Key) int64 {
	if !l.Queued(topic) {
		return math.MaxInt64
	}
	if n := l.needs.Load(); n != nil {
		return n.From[id]
	}
	return 0
}

// AnyQueue reports whether any group is a queue.
func (l *Leader) AnyQueue() bool {
	for r, configs := range l.Image().ConfigResources() {
		if r.Type == metadata.GroupResource && l.Config().Queue(configs) != nil {
			return true
		}
	}
	return false
}
