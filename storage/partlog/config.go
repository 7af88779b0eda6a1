package partlog

import "sluice/protocol/ext/keep"

// Config holds a log's topic configs; DefaultConfig has Kafka's defaults. It is immutable once
// passed to a log. Use SetConfig to replace it.
type Config struct {
	keep.Rule // retention by time

	SegmentBytes       int   // segment.bytes: a segment never grows past it
	SegmentMs          int64 // segment.ms, or a compacted topic's max.compaction.lag.ms if that is less
	SegmentJitterMs    int64 // segment.jitter.ms: maximum random reduction of SegmentMs, to spread rolls
	SegmentIndexBytes  int   // segment.index.bytes: a segment is closed when an index is that large
	IndexIntervalBytes int   // index.interval.bytes: bytes between index entries
	RetentionBytes     int64 // retention.bytes; negative = without limit
	FileDeleteDelayMs  int64 // file.delete.delay.ms: files of a deleted segment are removed that much later
	// FlushMessages is flush.messages: in a log that does not sync, an append flushes once that many
	// records are unflushed (MaxInt64 for never). For 1, the caller lets the log sync instead.
	FlushMessages   int64
	FlushMs         int64 // flush.ms: the interval for FlushDue; MaxInt64 = never
	MaxMessageBytes int   // max.message.bytes of one batch, for AppendAsLeader
	LogAppendTime   bool  // message.timestamp.type=LogAppendTime
	Delete          bool  // cleanup.policy has delete: Rule and RetentionBytes count
	Compact         bool  // cleanup.policy has compact

	// Tiered is remote.storage.enable. Retain then applies only the local limits, and only to segments
	// that have a copy; the caller applies the total ones.
	Tiered              bool
	LocalRetentionMs    int64 // local.retention.ms; negative = forever
	LocalRetentionBytes int64 // local.retention.bytes; negative = without limit
}

// DefaultConfig has Kafka's defaults.
func DefaultConfig() *Config {
	const never = 1<<63 - 1
	return &Config{
		SegmentBytes:       1 << 30,
		SegmentMs:          7 * 24 * 3600 * 1000,
		SegmentIndexBytes:  10 << 20,
		IndexIntervalBytes: 4096,
		RetentionMs:        7 * 24 * 3600 * 1000,
		RetentionBytes:     -1,
		FileDeleteDelayMs:  60_000,
		FlushMessages:      never,
		FlushMs:            never,
		MaxMessageBytes:    1048588,
		Delete:             true,
	}
}
