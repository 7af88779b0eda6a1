package group

import (
	"iter"
	"maps"
)

// A Summary describes a group for metrics.
type Summary struct {
	Group, State string
	Members      int
	Type         string
}

// Summaries yields all groups, by id.
func (m *Machine) Summaries() iter.Seq[Summary] {
	return func(yield func(Summary) bool) {
		for _, id := range sortedKeys(m.groups) {
			if g := m.groups[id].status(); !yield(Summary{Group: id, State: g.state.String(), Members: g.members, Type: g.kind.String()}) {
				return
			}
		}
	}
}

// A Committed is the next offset that a group reads in one partition.
type Committed struct {
	Group, Topic string
	Partition    int32
	Offset       int64
}

// Commits yields all committed offsets, by group, topic and partition.
func (m *Machine) Commits() iter.Seq[Committed] {
	return func(yield func(Committed) bool) {
		for _, group := range sortedKeys(m.offsets.byGroup) {
			topics := m.offsets.byGroup[group]
			for _, topic := range sortedKeys(topics) {
				for partition, c := range topics[topic].all() {
					if !yield(Committed{Group: group, Topic: topic, Partition: partition, Offset: c.offset}) {
						return
					}
				}
			}
		}
	}
}

// OffsetsVersion rises whenever a committed offset appears, moves or is removed. A commit that
// repeats the offset does not count.
func (m *Machine) OffsetsVersion() uint64 { return m.offsets.version }

// OffsetVersions yields each group that has committed offsets, in no order, with the value that
// OffsetsVersion had after their last change.
func (m *Machine) OffsetVersions() iter.Seq2[string, uint64] { return maps.All(m.offsets.versions) }

// A Progress is a committed offset, with what shows whether the group is stuck there.
type Progress struct {
	Committed
	MovedAtMs  int64 // when the group first committed this offset
	HasMembers bool
}

// ProgressOf yields the committed offsets of one group, in no order.
func (m *Machine) ProgressOf(id string) iter.Seq[Progress] {
	return func(yield func(Progress) bool) {
		g := m.groups[id]
		hasMembers := g != nil && !isEmpty(g)
		for topic, partitions := range m.offsets.byGroup[id] {
			for partition, c := range partitions.all() {
				if !yield(Progress{Committed{id, topic, partition, c.offset}, c.movedAtMs, hasMembers}) {
					return
				}
			}
		}
	}
}
