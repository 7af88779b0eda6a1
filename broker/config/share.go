package config

import (
	"math"
	"strconv"
	"strings"

	"sluice/protocol/ext/queuewire"
)

// ShareGroup is the effective membership configuration of one share group (KIP-932).
type ShareGroup struct {
	SessionTimeoutMs     int32
	HeartbeatIntervalMs  int32
	AssignmentIntervalMs int32
	InitializeRetryMs    int32
	MaxSize              int
	Eager                bool // the dev profile sets the timings: assign new partitions without delay
	Queue                bool // it uses a queue feature
}

// ShareGroup combines a group's own configs with the broker's.
func (b *Broker) ShareGroup(overrides map[string]string) ShareGroup {
	return ShareGroup{
		SessionTimeoutMs:     b.groupInt32("share.session.timeout.ms", overrides),
		HeartbeatIntervalMs:  b.groupInt32("share.heartbeat.interval.ms", overrides),
		AssignmentIntervalMs: b.groupInt32("share.assignment.interval.ms", overrides),
		InitializeRetryMs:    b.values.int32("group.share.initialize.retry.interval.ms"),
		MaxSize:              b.values.int("group.share.max.size"),
		Eager:                b.FromProfile("group.share.heartbeat.interval.ms") && overrides["share.heartbeat.interval.ms"] == "",
		Queue:                b.Queue(overrides) != nil,
	}
}

// ShareDelivery is the effective delivery configuration of one share group.
type ShareDelivery struct {
	LockDurationMs  int32
	DeliveryLimit   int16 // math.MaxInt16, which no count reaches, if a queue has no limit
	MaxRecordLocks  int32
	Renew           bool
	ReadCommitted   bool
	DeadLetterTopic string // empty if there is none
	DeadLetterCopy  bool

	offsetReset string
}

// ShareDelivery combines a group's own configs with the broker's.
func (b *Broker) ShareDelivery(overrides map[string]string) ShareDelivery {
	own := func(key string) value { return b.topicValue(groupTable.byName[key], overrides) }
	d := ShareDelivery{
		LockDurationMs:  b.groupInt32("share.record.lock.duration.ms", overrides),
		DeliveryLimit:   int16(b.groupInt32("share.delivery.count.limit", overrides)),
		MaxRecordLocks:  b.groupInt32("share.partition.max.record.locks", overrides),
		Renew:           own("share.renew.acknowledge.enable").number == 1,
		ReadCommitted:   own("share.isolation.level").text == "read_committed",
		DeadLetterTopic: own("errors.deadletterqueue.topic.name").text,
		DeadLetterCopy:  own("errors.deadletterqueue.copy.record.enable").number == 1,
		offsetReset:     own("share.auto.offset.reset").text,
	}
	// A queue's wider limits have their own keys, so that Kafka never reads a value beyond its bounds.
	if lockMs := own(queuewire.LockMs).number; lockMs != 0 {
		d.LockDurationMs = int32(lockMs)
	}
	switch limit := own(queuewire.MaxDeliveries).number; {
	case limit == queuewire.Unlimited:
		d.DeliveryLimit = math.MaxInt16
	case limit != 0:
		d.DeliveryLimit = int16(limit)
	}
	return d
}

// ResetTimestamp returns share.auto.offset.reset as a ListOffsets timestamp: -1 for latest, -2 for
// earliest, or a time in Unix milliseconds.
func (d ShareDelivery) ResetTimestamp(nowMs int64) int64 {
	if d.offsetReset == "earliest" {
		return -2
	}
	parts := isoDuration.FindStringSubmatch(strings.TrimPrefix(d.offsetReset, "by_duration:"))
	if parts == nil {
		return -1
	}
	count := func(part string) float64 {
		n, _ := strconv.ParseFloat(strings.TrimRight(part, "DHMS"), 64) // 0 if absent, +Inf if too large
		return n
	}
	seconds := ((count(parts[1])*24+count(parts[3]))*60+count(parts[4]))*60 + count(parts[5])
	return int64(max(0, float64(nowMs)-1000*seconds))
}

// ShareBroker holds the share-group settings that groups cannot override.
type ShareBroker struct {
	MaxSessions            int
	LoadBufferBytes        int
	CompressionCodec       int // as in the attributes of a batch
	WriteTimeoutMs         int64
	UpdatesPerSnapshot     int
	ColdSnapshotIntervalMs int64
	PruneIntervalMs        int64
	DeadLetterAutoCreate   bool
	DeadLetterPrefix       string
}

// Share returns the broker-wide settings of share groups.
func (b *Broker) Share() ShareBroker {
	return ShareBroker{
		MaxSessions:            b.values.int("group.share.max.share.sessions"),
		CompressionCodec:       b.values.int("share.coordinator.state.topic.compression.codec"),
		LoadBufferBytes:        b.values.int("share.coordinator.load.buffer.size"),
		WriteTimeoutMs:         b.values.wait("share.coordinator.write.timeout.ms"),
		UpdatesPerSnapshot:     b.values.int("share.coordinator.snapshot.update.records.per.snapshot"),
		ColdSnapshotIntervalMs: b.values.wait("share.coordinator.cold.partition.snapshot.interval.ms"),
		PruneIntervalMs:        b.values.wait("share.coordinator.state.topic.prune.interval.ms"),
		DeadLetterAutoCreate:   b.values.bool("errors.deadletterqueue.auto.create.topics.enable"),
		DeadLetterPrefix:       b.values.text("errors.deadletterqueue.topic.name.prefix"),
	}
}

// DeadLetterTopicKey is the topic config that lets share groups write dead letters to a topic.
const DeadLetterTopicKey = "errors.deadletterqueue.group.enable"

// AcceptsDeadLetters reports whether a topic with these configs has DeadLetterTopicKey set.
func (b *Broker) AcceptsDeadLetters(overrides map[string]string) bool {
	return b.topicValue(topicTable.byName[DeadLetterTopicKey], overrides).number == 1
}
