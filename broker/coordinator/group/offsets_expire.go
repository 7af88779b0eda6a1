package group

import (
	"cmp"

	"sluice/internal/contract/queuewire"
)

// expireOffsets deletes expired offsets, and groups that have neither members nor offsets.
func (o *op) expireOffsets() {
	o.timers.Schedule(&o.retention, o.nowMs+o.cfg.OffsetsRetentionCheckMs)
	o.effects.Splittable = true
	for _, id := range sortedKeys(o.groups) {
		g := o.groups[id]
		if o.expireOffsetsOf(id, g) && isEmpty(g) && !o.IsShareGroup(id) { // share groups never expire
			o.effects.Records = append(o.effects.Records, g.tombstones()...)
		}
	}
}

// expireOffsetsOf forgets expired offsets of one group, and reports whether none is left.
func (o *op) expireOffsetsOf(id string, g group) (none bool) {
	none = len(o.offsets.open[id]) == 0
	topics := o.offsets.byGroup[id]
	if len(topics) == 0 {
		return none
	}
	since, expires := g.expiry()
	if !expires {
		return false
	}
	for _, topic := range sortedKeys(topics) {
		if g.isSubscribedTo(topic) {
			none = false
			continue
		}
		for partition, c := range topics[topic].all() {
			expired := o.nowMs-since(c) >= o.cfg.OffsetsRetentionMs
			if c.expiresAtMs != neverExpires {
				expired = o.nowMs >= c.expiresAtMs
			}
			if expired && !o.offsets.isOpen(id, topic, partition) && !o.listsDeadLetters(id, topic, c.metadata) {
				o.forgetOffset(id, topic, partition)
			} else {
				none = false
			}
		}
	}
	return none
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
