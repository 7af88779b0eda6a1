// Package queuewire holds what the broker and the queue client agree on beyond Kafka's protocol:
// config names, record headers and one tagged field.
package queuewire

import (
	"bytes"
	"fmt"
	"hash/crc32"
	"math"
	"strings"
)

// GroupPrefix starts the name of every group config of a queue.
const GroupPrefix = "sluice.share."

// Group configs. The config table documents them.
const (
	Enable        = GroupPrefix + "queue.enable"
	LockMs        = GroupPrefix + "lock.duration.ms"
	MaxDeliveries = GroupPrefix + "max.deliveries"
	BackoffMs     = GroupPrefix + "retry.backoff.ms"
	BackoffMaxMs  = GroupPrefix + "retry.backoff.max.ms"
	DelayMs       = GroupPrefix + "delay.ms"
	DelayHeader   = GroupPrefix + "delay.header"
	KeyOrder      = GroupPrefix + "key.order.enable"
	DedupHeader   = GroupPrefix + "dedup.header"
	DedupContent  = GroupPrefix + "dedup.content.enable"
	DedupWindowMs = GroupPrefix + "dedup.window.ms"
	FilterKey     = GroupPrefix + "filter.key"
	FilterHeaders = GroupPrefix + "filter.headers"
	FilterMatch   = GroupPrefix + "filter.headers.match"
	TTLMs         = GroupPrefix + "ttl.ms"
	TTLHeader     = GroupPrefix + "ttl.header"
	TTLAction     = GroupPrefix + "ttl.action"
	Lossless      = GroupPrefix + "dead.letter.lossless.enable"
)

// DeadLetterTopic is Kafka's group config that names the dead-letter topic.
const DeadLetterTopic = "errors.deadletterqueue.topic.name"

// Topic configs.
const (
	DeleteOnAck    = "sluice.delete.on.ack.enable"
	KeepFinishedMs = "sluice.finished.retention.ms"
	KeepUnfinished = "sluice.retention.waits.for.queues"
	Owner          = "sluice.queue.owner"
)

// MaxDurationMs, 365 days, limits every delay, back-off, TTL and deduplication window.
const MaxDurationMs = 365 * 24 * 60 * 60 * 1000

// The bounds of LockMs and MaxDeliveries.
const (
	MinLockMs = 1000
	MaxLockMs = 12 * 60 * 60 * 1000
	// MaxDeliveryCount is the highest limit, and where the count of an unlimited queue stops.
	MaxDeliveryCount = math.MaxInt16 - 1
	Unlimited        = -1
)

// Record headers.
const (
	// DeadLetterPrefix starts the headers that Kafka gives a dead letter (KIP-1191).
	DeadLetterPrefix = "__dlq.errors."
	// TimestampHeader holds the original's timestamp and marks a dead letter as a complete copy.
	// The original's headers precede it, and Kafka's follow it.
	TimestampHeader = "sluice.original.timestamp"
	// RedriveHeader addresses a redriven record to one queue. RedriveMark returns its value.
	RedriveHeader = "sluice.redrive"
)

// RedriveSuffix, after a queue's name, makes the transactional ID that redrives its dead letters and
// the consumer group that records the progress.
const RedriveSuffix = ".redrive"

// RedrivenQueue returns the queue whose redrives a group of this name would record, or "".
func RedrivenQueue(group string) string {
	if queue, has := strings.CutSuffix(group, RedriveSuffix); has {
		return queue
	}
	return ""
}

// RedriveMark returns CHECKSUM:GROUP. The checksum voids the mark if an application copies the
// header to another record.
func RedriveMark(group, topic string, key, value []byte) []byte {
	sum := crc32.ChecksumIEEE([]byte(topic))
	sum = crc32.Update(crc32.Update(sum, crc32.IEEETable, key), crc32.IEEETable, value)
	return fmt.Appendf(nil, "%08x:%s", sum, group)
}

// RedrivenTo returns the group that a mark names, or false if the mark is not this record's.
func RedrivenTo(mark []byte, topic string, key, value []byte) (group string, ok bool) {
	name, ok := bytes.CutPrefix(mark, RedriveMark("", topic, key, value))
	return string(name), ok
}
