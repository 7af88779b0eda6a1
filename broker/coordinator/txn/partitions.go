package txn

import (
	"cmp"
	"slices"
)

// Partitions is an immutable set, sorted by topic and partition.
type Partitions []TopicPartitions

// TopicPartitions are partitions of one topic.
type TopicPartitions struct {
	Topic      string
	Partitions []int32
}

// Contains reports whether a partition is in the set.
func (p Partitions) Contains(topic string, partition int32) bool {
	i, found := p.find(topic)
	if !found {
		return false
	}
	_, found = slices.BinarySearch(p[i].Partitions, partition)
	return found
}

func (p Partitions) containsAll(of Partitions) bool {
	for _, t := range of {
		for _, partition := range t.Partitions {
			if !p.Contains(t.Topic, partition) {
				return false
			}
		}
	}
	return true
}

func (p Partitions) find(topic string) (int, bool) {
	return slices.BinarySearchFunc(p, topic, func(t TopicPartitions, name string) int { return cmp.Compare(t.Topic, name) })
}

// With returns the union with added, which may be unsorted.
func (p Partitions) With(added ...TopicPartitions) Partitions {
	all := slices.Concat(p, added)
	slices.SortStableFunc(all, func(a, b TopicPartitions) int { return cmp.Compare(a.Topic, b.Topic) })
	sum := all[:0]
	for i := 0; i < len(all); {
		j := i + 1
		for j < len(all) && all[j].Topic == all[i].Topic {
			j++
		}
		var partitions []int32
		for _, t := range all[i:j] {
			partitions = append(partitions, t.Partitions...)
		}
		slices.Sort(partitions)
		sum = append(sum, TopicPartitions{Topic: all[i].Topic, Partitions: slices.Compact(partitions)})
		i = j
	}
	return sum
}
