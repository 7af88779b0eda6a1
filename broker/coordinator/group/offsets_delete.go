package group

import (
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/coordinator/machine"
)

// DeleteOffsets deletes committed offsets of topics that no member reads. The response has the
// topics of the request, in order.
func (m *Machine) DeleteOffsets(nowMs int64, req *kmsg.OffsetDeleteRequest) (*kmsg.OffsetDeleteResponse, machine.Effects, error) {
	o := m.begin(nowMs)
	g := m.groups[req.Group]
	if g == nil {
		return nil, o.effects, kerr.GroupIDNotFound
	}
	if err := g.validateOffsetDelete(); err != nil {
		return nil, o.effects, err
	}
	resp := &kmsg.OffsetDeleteResponse{Topics: make([]kmsg.OffsetDeleteResponseTopic, len(req.Topics))}
	for i, t := range req.Topics {
		partitions := make([]kmsg.OffsetDeleteResponseTopicPartition, len(t.Partitions))
		subscribed := g.isSubscribedTo(t.Topic)
		for j, p := range t.Partitions {
			partitions[j].Partition = p.Partition
			switch {
			case subscribed:
				partitions[j].ErrorCode = kerr.GroupSubscribedToTopic.Code
			case m.offsets.get(req.Group, t.Topic, p.Partition) != nil || m.offsets.isOpen(req.Group, t.Topic, p.Partition):
				o.forgetOffset(req.Group, t.Topic, p.Partition)
			}
		}
		resp.Topics[i] = kmsg.OffsetDeleteResponseTopic{Topic: t.Topic, Partitions: partitions}
	}
	o.splitIfTooLarge()
	return resp, o.effects, nil
}

// DeleteGroups deletes groups without members, and their offsets. The results are in the order of
// the request.
func (m *Machine) DeleteGroups(nowMs int64, ids []string) ([]kmsg.DeleteGroupsResponseGroup, machine.Effects) {
	o := m.begin(nowMs)
	results := make([]kmsg.DeleteGroupsResponseGroup, len(ids))
	for i, id := range ids {
		results[i].Group = id
		switch g := m.groups[id]; {
		case g == nil:
			results[i].ErrorCode = kerr.GroupIDNotFound.Code
		case !isEmpty(g), m.HasShareState(id):
			results[i].ErrorCode = kerr.NonEmptyGroup.Code
		default:
			o.forgetAllOffsets(id)
			o.effects.Records = append(o.effects.Records, g.tombstones()...)
		}
	}
	o.splitIfTooLarge()
	return results, o.effects
}

// splitIfTooLarge keeps a deletion atomic unless that is impossible. Offsets accumulate over many
// commits, so a group could otherwise never be deleted. A group's own tombstones follow those of its
// offsets, so after a fail-over a retry finds the group and deletes the rest.
func (o *op) splitIfTooLarge() { o.effects.Splittable = !o.fits(o.effects.Records...) }

// A DeletedTopic identifies a topic that has been deleted.
type DeletedTopic struct {
	Name string
	ID   [16]byte
}

// TopicsDeleted removes the offsets of deleted topics, so that a recreated topic starts without
// any.
func (m *Machine) TopicsDeleted(nowMs int64, deleted []DeletedTopic) machine.Effects {
	o := m.begin(nowMs)
	o.effects.Splittable = true
	o.forgetShareTopics(deleted)
	of := func(d DeletedTopic, c *committedOffset) bool { return !differs(c.topicID, d.ID) }
	for _, d := range deleted {
		for _, group := range sortedKeys(m.offsets.groupsOf[d.Name]) {
			for partition, c := range m.offsets.byGroup[group][d.Name].all() {
				if of(d, c) {
					o.forgetOffset(group, d.Name, partition)
				}
			}
		}
	}
	for _, producerID := range slices.Sorted(maps.Keys(m.offsets.pending)) {
		for _, key := range slices.SortedFunc(maps.Keys(m.offsets.pending[producerID]), comparePartitions) {
			c := m.offsets.pending[producerID][key]
			if slices.ContainsFunc(deleted, func(d DeletedTopic) bool { return d.Name == key.topic && of(d, c) }) {
				o.forgetOffset(key.group, key.topic, key.partition)
			}
		}
	}
	return o.effects
}

// forgetOffset logs a tombstone.
func (o *op) forgetOffset(group, topic string, partition int32) {
	o.effects.Records = append(o.effects.Records, &offsetRecord{group: group, topic: topic, partition: partition})
}

// forgetAllOffsets logs tombstones for a group's committed and pending transactional offsets.
func (o *op) forgetAllOffsets(group string) {
	topics := o.offsets.byGroup[group]
	for _, topic := range sortedKeys(topics) {
		for partition := range topics[topic].all() {
			o.forgetOffset(group, topic, partition)
		}
	}
	for _, key := range slices.SortedFunc(maps.Keys(o.offsets.open[group]), comparePartitions) {
		if topics[key.topic].get(key.partition) == nil {
			o.forgetOffset(group, key.topic, key.partition)
		}
	}
}
