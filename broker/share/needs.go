package share

// Retention must know what the queues still need, but only the group coordinators know which topics a queue
// reads. So every broker's sweep asks them, and leaves the result here. That result is always out of date, so
// it only releases the records that the sweep has seen, under the retention that they had then. A follower
// learns nothing: it keeps its records until the leader has advanced the log start offset.

import (
	"cmp"
	"math"

	"sluice/broker/config"
	"sluice/broker/share/persister"
	"sluice/protocol/ext/mirror"
	"sluice/protocol/ext/owntopic"
	"sluice/protocol/ext/queuewire"
	"sluice/protocol/ext/report"
	"sluice/protocol/topicpartition"
	"sluice/replication/metadata"
)

// Needs is what the queues need, as of a sweep. It is immutable.
type Needs struct {
	// Image and Config are from before the sweep asked the coordinators.
	Image     *metadata.Image
	Config    *config.Broker
	Started   map[string]bool // the queues that read a topic
	Namesakes map[string]bool // those that read the topic of their name
	Topics    map[string]bool // the topics that they read
	// From is the first offset that one of them needs, in the partitions that this broker leads. It is at
	// most the log end offset from before the sweep asked, since later records may be for a later queue.
	From map[topicpartition.Key]int64
	// Last is the queue that is furthest behind in each of those partitions.
	Last map[topicpartition.Key]string
}

// SetNeeds replaces the needs.
func (l *Leader) SetNeeds(n *Needs) { l.needs.Store(n) }

// Queued reports whether a queue may read a topic.
func (l *Leader) Queued(topic string) bool {
	n := l.needs.Load()
	switch {
	case owntopic.Is(topic):
		return false
	case n == nil: // not every queue's coordinator has answered since this broker's start
		return l.AnyQueue()
	}
	return n.Topics[topic] || l.awaitsQueue(n, topic)
}

// awaitsQueue reports whether a queue that is not started will start at a topic's first record, as the
// next worker makes it do. A deleted dead-letter queue gets its letters if it is created again.
func (l *Leader) awaitsQueue(n *Needs, topic string) bool {
	owner := l.Image().Configs(metadata.ConfigResource{Type: metadata.TopicResource, Name: topic})[queuewire.Owner]
	isQueue := l.Config().IsQueue(l.Image(), topic)
	if owner == topic { // a fetch with a mistaken group ID may have started the queue on another topic
		return !n.Namesakes[topic] && (isQueue || l.receivesLetters(topic))
	}
	return isQueue && !n.Started[topic]
}

func (l *Leader) receivesLetters(topic string) bool {
	for configs := range l.Image().ConfigsOfType(metadata.GroupResource) {
		if configs[queuewire.DeadLetterTopic] == topic {
			return true
		}
	}
	return false
}

// NeededFrom returns the offset below which no queue needs a record of a partition.
func (l *Leader) NeededFrom(topic string, id topicpartition.Key) int64 {
	if owntopic.Is(topic) || !l.AnyQueue() {
		return math.MaxInt64
	}
	n, image := l.needs.Load(), l.Image()
	if n == nil || n.From[id] == 0 || l.awaitsQueue(n, topic) {
		return 0
	}
	if n.Topics[topic] && IsCopy(n.Image, topic) { // a rehearsal finishes jobs that are still due on the source
		return 0
	}
	// A shorter retention may have come with a new queue, and a restored topic has its old ID.
	_, then, _ := persister.Locate(n.Image, id.TopicID, id.Index) // From has only its partitions
	_, now, err := persister.Locate(image, id.TopicID, id.Index)
	if err != nil || now.LeaderEpoch != then.LeaderEpoch || l.Config().Retention(image, topic) != n.Config.Retention(n.Image, topic) {
		return 0
	}
	return n.From[id]
}

// HoldingQueue returns the queue that keeps the most records of a partition beyond their retention, or nil.
func (l *Leader) HoldingQueue() (most *report.Holder) {
	n := cmp.Or(l.needs.Load(), &Needs{})
	for id, from := range n.From {
		t, _ := n.Image.TopicByID(id.TopicID)
		holder, moved := n.Last[id], false
		if l.awaitsQueue(n, t.Name) {
			holder, from, moved = t.Name, 0, n.Started[t.Name]
		}
		replica, err := l.Replicas.Get(t.Name, id.Index)
		if err != nil || holder == "" || from >= replica.ExpiredTo() {
			continue
		}
		if records := replica.ExpiredTo() - replica.LogStartOffset(); records > cmp.Or(most, &report.Holder{}).Records {
			most = &report.Holder{Group: holder, Topic: t.Name, Records: records, Copy: IsCopy(n.Image, t.Name), Moved: moved}
		}
	}
	return most
}

// IsCopy reports whether a mirror writes a topic.
func IsCopy(image *metadata.Image, topic string) bool {
	return image.Configs(metadata.ConfigResource{Type: metadata.TopicResource, Name: topic})[mirror.MarkKey] != ""
}

// AnyQueue reports whether any group is a queue.
func (l *Leader) AnyQueue() bool {
	for configs := range l.Image().ConfigsOfType(metadata.GroupResource) {
		if l.Config().Queue(configs) != nil {
			return true
		}
	}
	return false
}
