package config

import (
	"fmt"

	"sluice/internal/memory"
	"sluice/protocol/ext/queuewire"
)

// Queue holds the queue features of one share group. A zero duration or an empty name turns its
// feature off.
type Queue struct {
	BackoffMs, BackoffMaxMs   int64
	DelayMs, TTLMs            int64
	DelayHeader, TTLHeader    string
	DropExpired               bool
	KeyOrder                  bool
	DedupWindowMs             int64
	DedupHeader               string
	DedupContent              bool
	FilterKeys, FilterHeaders []string
	FilterAnyHeader           bool
	Lossless                  bool
}

// Queue returns the queue features in a group's configs, or nil if the group uses none.
func (b *Broker) Queue(overrides map[string]string) *Queue {
	own := func(key string) value { return b.topicValue(groupTable.byName[key], overrides) }
	q := &Queue{
		BackoffMs: own(queuewire.BackoffMs).number, BackoffMaxMs: own(queuewire.BackoffMaxMs).number,
		DelayMs: own(queuewire.DelayMs).number, DelayHeader: own(queuewire.DelayHeader).text,
		TTLMs: own(queuewire.TTLMs).number, TTLHeader: own(queuewire.TTLHeader).text,
		DedupHeader: own(queuewire.DedupHeader).text, DedupContent: own(queuewire.DedupContent).number == 1,
		FilterKeys: own(queuewire.FilterKey).list, FilterHeaders: own(queuewire.FilterHeaders).list,
		FilterAnyHeader: own(queuewire.FilterMatch).text == "any",
		DropExpired:     own(queuewire.TTLAction).text == "drop",
		KeyOrder:        own(queuewire.KeyOrder).number == 1,
		Lossless:        own(queuewire.Lossless).number == 1,
	}
	if q.DedupHeader != "" || q.DedupContent {
		q.DedupWindowMs = own(queuewire.DedupWindowMs).number
	}
	timed := max(q.BackoffMs, q.DelayMs, q.TTLMs) > 0 || q.DelayHeader != "" || q.TTLHeader != ""
	selective := q.DedupWindowMs > 0 || len(q.FilterKeys)+len(q.FilterHeaders) > 0
	ownLimits := own(queuewire.LockMs).number != 0 || own(queuewire.MaxDeliveries).number != 0
	if timed || selective || ownLimits || q.KeyOrder || q.Lossless || own(queuewire.Enable).number == 1 {
		return q
	}
	return nil
}

// checkQueue rejects queue configs that contradict each other.
func (b *Broker) checkQueue(overrides map[string]string) error {
	lockMs := b.topicValue(groupTable.byName[queuewire.LockMs], overrides).number
	switch q := b.Queue(overrides); {
	case q == nil:
	case lockMs != 0 && lockMs < queuewire.MinLockMs:
		return &Invalid{Key: queuewire.LockMs, Message: fmt.Sprintf("%s must be 0 or at least %d", queuewire.LockMs, queuewire.MinLockMs)}
	case q.BackoffMs > q.BackoffMaxMs:
		return &Invalid{Key: queuewire.BackoffMs, Message: fmt.Sprintf("%s must not exceed %s (%d)", queuewire.BackoffMs, queuewire.BackoffMaxMs, q.BackoffMaxMs)}
	case q.TTLMs > 0 && q.TTLMs <= q.DelayMs:
		return &Invalid{Key: queuewire.TTLMs, Message: fmt.Sprintf("%s must exceed %s, or records expire before they are due", queuewire.TTLMs, queuewire.DelayMs)}
	}
	return nil
}

// QueueIndexMaxBytes returns sluice.queue.index.max.bytes, whose default follows the memory.
func (b *Broker) QueueIndexMaxBytes() int64 {
	return b.shareUnlessSet(memory.QueueIndex, "sluice.queue.index.max.bytes")
}

// QueueSweepIntervalMs returns sluice.queue.sweep.interval.ms.
func (b *Broker) QueueSweepIntervalMs() int32 {
	return b.values.int32("sluice.queue.sweep.interval.ms")
}

// DeletesOnAck reports whether a topic with these configs deletes the records that its groups have
// finished.
func (b *Broker) DeletesOnAck(overrides map[string]string) bool {
	return b.topicValue(topicTable.byName[queuewire.DeleteOnAck], overrides).number == 1
}
