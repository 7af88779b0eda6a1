package group

import "sluice/protocol/record"

// noLeaderEpoch marks a commit without a leader epoch.
const noLeaderEpoch = -1

// neverExpires marks an offset without an explicit expiry; offsets.retention.minutes applies.
const neverExpires = -1

// A committedOffset is what a group has committed for one partition.
type committedOffset struct {
	offset      int64 // the next one to be read
	leaderEpoch int32 // of the last record that was read; noLeaderEpoch when not given
	// byMember means that the group had members when the record was replayed, and so refused an
	// administrator's commits. After a load, it can be false for a member's commit.
	byMember      bool
	committedAtMs int64
	recordOffset  int64 // where the record is in the log
	// movedAtMs is the time of the first of the commits in a row that have this offset. put sets it.
	// It is not stored, so after compaction and a load it is that of a later commit.
	movedAtMs int64

	*offsetDetails // never nil
}

// offsetDetails are usually the same for all of a topic's partitions in a commit, whose offsets then share
// them to save memory. They do not change.
type offsetDetails struct {
	metadata    string
	expiresAtMs int64    // neverExpires, unless OffsetCommit v2 to v4 set a retention time
	topicID     [16]byte // at the time of the commit; zero in old record versions
	skipped     skipped  // set by CheckOffsets, and passed on by keepSkipped
	// lost is the commit that CheckOffsets or lowerIfLost has lowered to this one, or nil. It is not stored.
	lost *lostPosition
}

type partitionKey struct {
	group, topic string
	partition    int32
}

// byTopic are the offsets of one group.
type byTopic map[string]*byPartition

// An offsetStore holds committed offsets and pending transactional offsets.
type offsetStore struct {
	byGroup map[string]byTopic
	count   int
	bytes   int64 // of byGroup, as estimated
	// groupsOf has, for each topic in byGroup, the groups that have an offset in it.
	groupsOf map[string]map[string]struct{}
	// version rises whenever an offset appears, moves or is removed. versions has, for each key of
	// byGroup, its value after the group's last such change.
	version  uint64
	versions map[string]uint64
	// marked has the keys of the offsets in byGroup with skipped records.
	marked map[partitionKey]struct{}

	pending map[record.ProducerID]map[partitionKey]*committedOffset // by producer id, of open transactions
	open    map[string]map[partitionKey]map[record.ProducerID]struct{}
	// open indexes pending by group and partition.

	lastDetails *offsetDetails // the last result of share, or nil

	topics func() *Topics // only sizes arrays
}

func newOffsetStore(topics func() *Topics) offsetStore {
	return offsetStore{
		topics:   topics,
		byGroup:  map[string]byTopic{},
		groupsOf: map[string]map[string]struct{}{},
		versions: map[string]uint64{},
		marked:   map[partitionKey]struct{}{},
		pending:  map[record.ProducerID]map[partitionKey]*committedOffset{},
		open:     map[string]map[partitionKey]map[record.ProducerID]struct{}{},
	}
}

// share returns a copy of d, which is that of the previous call if they are equal.
func (s *offsetStore) share(d offsetDetails) *offsetDetails {
	if s.lastDetails == nil || *s.lastDetails != d {
		s.lastDetails = new(d)
	}
	return s.lastDetails
}

// get returns a committed offset, nil when there is none. It is valid until the store changes.
func (s *offsetStore) get(group, topic string, partition int32) *committedOffset {
	return s.byGroup[group][topic].get(partition)
}

// countOf returns the number of a group's committed offsets.
func (s *offsetStore) countOf(group string) (n int) {
	for _, partitions := range s.byGroup[group] {
		n += len(partitions.partitions)
	}
	return n
}

func (s *offsetStore) put(group, topic string, partition int32, c committedOffset) {
	topics := s.byGroup[group]
	if topics == nil {
		topics = byTopic{}
		s.byGroup[group] = topics
		s.bytes += int64(len(group))
	}
	partitions := topics[topic]
	if partitions == nil {
		partitions = &byPartition{}
		topics[topic] = partitions
		s.bytes += TopicBytes + int64(len(topic))
		if s.groupsOf[topic] == nil {
			s.groupsOf[topic] = map[string]struct{}{}
		}
		s.groupsOf[topic][group] = struct{}{}
	}
	previous := partitions.get(partition)
	s.bytes += c.bytes() - previous.bytes()
	if previous == nil {
		s.count++
	} else if previous.skipped != (skipped{}) {
		c.keepSkipped(previous)
		delete(s.marked, partitionKey{group, topic, partition})
	}
	if c.skipped != (skipped{}) {
		s.marked[partitionKey{group, topic, partition}] = struct{}{}
	}
	if previous != nil && previous.offset == c.offset {
		c.movedAtMs = previous.movedAtMs
	} else {
		c.movedAtMs = c.committedAtMs
		s.noteChange(group)
	}
	partitions.put(partition, c, func() int {
		t, _ := s.topics().ByName(topic) // an unknown one has no partitions
		return int(t.Partitions)
	})
}

func (s *offsetStore) noteChange(group string) {
	s.version++
	s.versions[group] = s.version
}

// remove deletes a partition's committed and pending offsets.
func (s *offsetStore) remove(group, topic string, partition int32) {
	if topics := s.byGroup[group]; topics[topic].get(partition) != nil {
		s.count--
		s.bytes -= topics[topic].get(partition).bytes()
		s.noteChange(group)
		topics[topic].remove(partition)
		if len(topics[topic].partitions) == 0 {
			delete(topics, topic)
			s.bytes -= TopicBytes + int64(len(topic))
			delete(s.groupsOf[topic], group)
		}
		if len(s.groupsOf[topic]) == 0 {
			delete(s.groupsOf, topic)
		}
		if len(topics) == 0 {
			delete(s.byGroup, group)
			s.bytes -= int64(len(group))
			delete(s.versions, group)
		}
	}
	key := partitionKey{group, topic, partition}
	delete(s.marked, key)
	for producerID := range s.open[group][key] {
		delete(s.pending[producerID], key)
	}
	s.forgetOpen(key)
}

func (s *offsetStore) putPending(producerID record.ProducerID, group, topic string, partition int32, c *committedOffset) {
	key := partitionKey{group, topic, partition}
	if s.pending[producerID] == nil {
		s.pending[producerID] = map[partitionKey]*committedOffset{}
	}
	s.pending[producerID][key] = c
	if s.open[group] == nil {
		s.open[group] = map[partitionKey]map[record.ProducerID]struct{}{}
	}
	if s.open[group][key] == nil {
		s.open[group][key] = map[record.ProducerID]struct{}{}
	}
	s.open[group][key][producerID] = struct{}{}
}

func (s *offsetStore) forgetOpen(key partitionKey) {
	if keys := s.open[key.group]; keys != nil {
		delete(keys, key)
		if len(keys) == 0 {
			delete(s.open, key.group)
		}
	}
}

// endTransaction commits or discards a producer's pending offsets. A commit that is later in the
// log takes precedence.
func (s *offsetStore) endTransaction(producerID record.ProducerID, commit bool) {
	for key, c := range s.pending[producerID] {
		if producers := s.open[key.group][key]; producers != nil {
			delete(producers, producerID)
			if len(producers) == 0 {
				s.forgetOpen(key)
			}
		}
		if !commit {
			continue
		}
		if present := s.get(key.group, key.topic, key.partition); present == nil || present.recordOffset < c.recordOffset {
			s.put(key.group, key.topic, key.partition, *c)
		}
	}
	delete(s.pending, producerID)
}

// isOpen reports whether a transaction has a commit pending for the partition.
func (s *offsetStore) isOpen(group, topic string, partition int32) bool {
	return len(s.open[group]) > 0 && s.open[group][partitionKey{group, topic, partition}] != nil
}
