package group

import "slices"

// Reader is a group that consumes a topic, or has a position in it.
type Reader struct {
	Group           []byte
	Topic           string
	Share           bool
	Idle            bool            // it has no members
	QueuePartitions int32           // if the group is a queue, its partitions below this have state
	Committed       map[int32]int64 // the first offset that it has not read, by partition, unless Share
}

// Readers returns the readers of the given topics, and every queue as a reader of its topics.
func (m *Machine) Readers(topics []string) (readers []Reader) {
	for _, id := range sortedKeys(m.groups) {
		if g, ok := m.groups[id].(*shareGroup); ok {
			readers = m.appendShareReaders(readers, g, topics)
			continue
		}
		for _, topic := range topics {
			offsets := m.offsets.byGroup[id][topic]
			if g := m.groups[id]; offsets == nil && (isEmpty(g) || !g.isSubscribedTo(topic)) {
				continue
			}
			r := Reader{Group: []byte(id), Topic: topic, Idle: isEmpty(m.groups[id]), Committed: map[int32]int64{}}
			current, _ := m.env.Topics().ByName(topic)
			for partition, c := range offsets.all() {
				if c.topicID == current.ID || c.topicID == [16]byte{} {
					r.Committed[partition] = c.position()
				}
			}
			readers = append(readers, r)
		}
	}
	return readers
}

// Reads reports whether a group has offsets, share state or a subscribed member in one of the topics. It
// reads no config, so it is cheap enough to ask of every group.
func (m *Machine) Reads(id string, topics []string) bool {
	if g, ok := m.groups[id].(*shareGroup); ok {
		for _, set := range []shareTopics{g.partitions.initializing, g.partitions.initialized, g.partitions.deleting} {
			for _, t := range set {
				if slices.Contains(topics, t.Name) {
					return true
				}
			}
		}
	}
	return slices.ContainsFunc(topics, func(topic string) bool {
		return m.offsets.byGroup[id][topic] != nil || hasSubscriber(m.groups[id], topic)
	})
}

// hasSubscriber reports whether a member is known to subscribe to a topic. g may be nil.
func hasSubscriber(g group, topic string) bool {
	if classic, ok := g.(*classicGroup); ok && classic.subscribed == nil {
		return false // isSubscribedTo would claim every topic, and none could be deleted with its queue
	}
	return g != nil && !isEmpty(g) && g.isSubscribedTo(topic)
}

func (m *Machine) appendShareReaders(readers []Reader, g *shareGroup, topics []string) []Reader {
	names, isQueue := sortedKeys(g.topics), m.env.Share(g.id).Queue
	for _, t := range g.partitions.all() {
		names = append(names, t.Name)
	}
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		r := Reader{Group: []byte(g.id), Topic: name, Share: true, Idle: len(g.members) == 0}
		if t, exists := m.env.Topics().ByName(name); exists && isQueue {
			r.QueuePartitions = g.partitions.initialized.prefix(t.ID)
		}
		if isQueue || slices.Contains(topics, name) {
			readers = append(readers, r)
		}
	}
	return readers
}
