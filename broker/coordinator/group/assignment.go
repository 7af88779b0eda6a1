package group

import (
	"crypto/sha256"
	"encoding/binary"
	"iter"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/logrecord"
	"sluice/protocol/topicpartition"
)

// partitionEpochs is a set of partitions, each with the member epoch at which it was assigned.
type partitionEpochs map[topicpartition.Key]int32

func (s partitionEpochs) has(p topicpartition.Key) bool {
	_, ok := s[p]
	return ok
}

func (s partitionEpochs) sorted() []topicpartition.Key {
	return slices.SortedFunc(maps.Keys(s), topicpartition.Key.Compare)
}

func (s partitionEpochs) encode() []logrecord.AssignedTopic {
	topics := groupByTopic(s.sorted())
	for i, t := range topics {
		for _, index := range t.Partitions {
			topics[i].Epochs = append(topics[i].Epochs, s[topicpartition.Key{TopicID: t.ID, Index: index}])
		}
	}
	return topics
}

// decodeEpochs uses defaultEpoch for records written before Kafka stored an epoch per partition.
func decodeEpochs(topics []logrecord.AssignedTopic, defaultEpoch int32) partitionEpochs {
	s := partitionEpochs{}
	for _, t := range topics {
		for i, index := range t.Partitions {
			epoch := defaultEpoch
			if len(t.Epochs) == len(t.Partitions) {
				epoch = t.Epochs[i]
			}
			s[topicpartition.Key{TopicID: t.ID, Index: index}] = epoch
		}
	}
	return s
}

func atEpoch(partitions []topicpartition.Key, epoch int32) partitionEpochs {
	s := make(partitionEpochs, len(partitions))
	for _, p := range partitions {
		s[p] = epoch
	}
	return s
}

// groupByTopic converts sorted partitions to the form that records and responses use.
func groupByTopic(sorted []topicpartition.Key) []logrecord.AssignedTopic {
	var topics []logrecord.AssignedTopic
	for i, p := range sorted {
		if i == 0 || p.TopicID != sorted[i-1].TopicID {
			topics = append(topics, logrecord.AssignedTopic{ID: p.TopicID})
		}
		last := &topics[len(topics)-1]
		last.Partitions = append(last.Partitions, p.Index)
	}
	return topics
}

// named groups sorted partitions by topic and adds the topic names. It omits deleted topics.
func (t *Topics) named(sorted []topicpartition.Key) []kmsg.AssignmentTopicPartition {
	var named []kmsg.AssignmentTopicPartition
	for _, assigned := range groupByTopic(sorted) {
		if topic, ok := t.ByID(assigned.ID); ok {
			named = append(named, kmsg.AssignmentTopicPartition{TopicID: topic.ID, Topic: topic.Name, Partitions: assigned.Partitions})
		}
	}
	return named
}

// hash digests the IDs and partition counts of the named topics, in any order. It is 0 if none
// exists. Kafka uses another function, which costs a group one epoch when it changes brokers.
func (t *Topics) hash(names iter.Seq[string]) (hash int64) {
	for name := range names {
		if topic, ok := t.ByName(name); ok {
			sum := sha256.Sum256(binary.BigEndian.AppendUint32(topic.ID[:], uint32(topic.Partitions)))
			hash ^= int64(binary.BigEndian.Uint64(sum[:]))
		}
	}
	return hash
}

// counter is a multiset. Its keys are those with a count other than zero.
type counter[K comparable] map[K]int

func (c counter[K]) add(key K, n int) {
	c[key] += n
	if c[key] == 0 {
		delete(c, key)
	}
}

// sortedSet returns a sorted copy of names without duplicates.
func sortedSet(names []string) []string { return slices.Compact(slices.Sorted(slices.Values(names))) }
