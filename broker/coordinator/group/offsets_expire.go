package group

import (
	"cmp"
	"iter"

	"sluice/broker/coordinator/machine"
	"sluice/protocol/ext/queuewire"
)

// An IdleOffset has been unused for Config.OffsetsRetentionMs.
type IdleOffset struct {
	Committed
	SinceMs       int64 // when it was last in use
	MetadataBytes int
}

// IdleOffsets yields the offsets that stay only because of Config.KeepsIdleOffsets, in no order.
func (m *Machine) IdleOffsets(nowMs int64) iter.Seq[IdleOffset] {
	return func(yield func(IdleOffset) bool) {
		o := m.begin(nowMs)
		for id := range m.offsets.byGroup {
			for idle, c := range o.outlived(id) {
				if c.expiresAtMs == neverExpires && !yield(idle) {
					return
				}
			}
		}
	}
}

// IsIdle reports whether a group has no members, and no offset that has been in use within the retention.
func (m *Machine) IsIdle(nowMs int64, id string) bool {
	if g := m.groups[id]; g == nil || !isEmpty(g) {
		return false
	}
	inUse := m.offsets.countOf(id)
	for range m.begin(nowMs).outlived(id) {
		inUse--
	}
	return inUse == 0
}

// ExpireIdle is the periodic check, and also deletes the idle offsets for which expires is true.
func (m *Machine) ExpireIdle(nowMs int64, expires func(IdleOffset) bool) machine.Effects {
	o := m.begin(nowMs)
	o.expireOffsetsIf(expires)
	return o.effects
}

// An UnusedGroup has no members, so it can give its memory to a new group.
type UnusedGroup struct {
	ID      string
	SinceMs int64 // when it was last in use; 0 if it has no offsets
	Bytes   int64 // its part of Machine.Bytes
}

// UnusedGroups yields those groups in no order, however recently they were in use.
func (m *Machine) UnusedGroups() iter.Seq[UnusedGroup] {
	return func(yield func(UnusedGroup) bool) {
		for id := range m.groups {
			if u, unused := m.unused(id); unused && !yield(u) {
				return
			}
		}
	}
}

// unused leaves out the groups of queues, whose loss would repeat jobs, and a group in a transaction.
func (m *Machine) unused(id string) (u UnusedGroup, unused bool) {
	g, queue := m.groups[id], queuewire.RedrivenQueue(id)
	if g == nil || !isEmpty(g) || len(m.offsets.open[id]) > 0 || queue != "" && m.env.DeadLetterTopic(queue) != "" {
		return u, false
	}
	since, expires := g.expiry()
	if !expires { // a share group
		return u, false
	}
	u = UnusedGroup{ID: id, Bytes: GroupBytes}
	for topic, partitions := range m.offsets.byGroup[id] {
		u.Bytes += TopicBytes + int64(len(topic))
		for _, c := range partitions.all() {
			u.SinceMs, u.Bytes = max(u.SinceMs, since(c)), u.Bytes+c.bytes()
		}
	}
	return u, true
}

// ExpireUnused deletes the groups that have not been in use since UnusedGroups yielded them, and returns
// their IDs.
func (m *Machine) ExpireUnused(nowMs int64, groups []UnusedGroup) (expired []string, _ machine.Effects) {
	o := m.begin(nowMs)
	o.effects.Splittable = true
	for _, seen := range groups {
		if u, unused := m.unused(seen.ID); !unused || u != seen {
			continue
		}
		topics := o.offsets.byGroup[seen.ID]
		for _, topic := range sortedKeys(topics) {
			for partition := range topics[topic].all() {
				o.forgetOffset(seen.ID, topic, partition)
			}
		}
		o.effects.Records = append(o.effects.Records, o.groups[seen.ID].tombstones()...)
		expired = append(expired, seen.ID)
	}
	return expired, o.effects
}

// expireOffsets is the periodic check.
func (o *op) expireOffsets() {
	o.timers.Schedule(&o.retention, o.nowMs+o.cfg.OffsetsRetentionCheckMs)
	o.expireOffsetsIf(func(IdleOffset) bool { return !o.cfg.KeepsIdleOffsets })
}

// expireOffsetsIf deletes the offsets whose committer has asked for that, the idle ones for which expires
// is true, and groups that have neither members nor offsets.
func (o *op) expireOffsetsIf(expires func(IdleOffset) bool) {
	o.effects.Splittable = true
	for _, id := range sortedKeys(o.groups) {
		left := o.offsets.countOf(id) + len(o.offsets.open[id])
		for idle, c := range o.outlived(id) {
			if c.expiresAtMs != neverExpires || expires(idle) {
				o.forgetOffset(id, idle.Topic, idle.Partition)
				left--
			}
		}
		if g := o.groups[id]; left == 0 && isEmpty(g) && !o.IsShareGroup(id) { // share groups never expire
			o.effects.Records = append(o.effects.Records, g.tombstones()...)
		}
	}
}

// outlived yields a group's unused offsets that are beyond their own expiry time or the retention.
func (o *op) outlived(id string) iter.Seq2[IdleOffset, *committedOffset] {
	return func(yield func(IdleOffset, *committedOffset) bool) {
		g, topics := o.groups[id], o.offsets.byGroup[id]
		if g == nil || len(topics) == 0 {
			return
		}
		since, expires := g.expiry()
		if !expires {
			return
		}
		for _, topic := range sortedKeys(topics) {
			if g.isSubscribedTo(topic) {
				continue
			}
			for partition, c := range topics[topic].all() {
				old := o.nowMs-since(c) >= o.cfg.OffsetsRetentionMs
				if c.expiresAtMs != neverExpires {
					old = o.nowMs >= c.expiresAtMs
				}
				if !old || o.offsets.isOpen(id, topic, partition) || o.listsDeadLetters(id, topic, c.metadata) {
					continue
				}
				if !yield(IdleOffset{Committed{id, topic, partition, c.offset}, since(c), len(c.metadata)}, c) {
					return
				}
			}
		}
	}
}

// listsDeadLetters reports whether an offset says which of a queue's dead letters are gone.
func (o *op) listsDeadLetters(id, topic, metadata string) bool {
	queue, lists := queuewire.ListsSettled(id, metadata)
	return lists && o.env.DeadLetterTopic(queue) == topic
}

func committedAt(c *committedOffset) int64 { return c.committedAtMs }

func comparePartitions(a, b partitionKey) int {
	return cmp.Or(cmp.Compare(a.group, b.group), cmp.Compare(a.topic, b.topic), cmp.Compare(a.partition, b.partition))
}
