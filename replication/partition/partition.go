package partition

import "sluice/protocol/record"

// BrokerID is a broker's node id.
type BrokerID int32

// NoBroker means that no broker is known.
const NoBroker BrokerID = -1

// Epoch is the partition epoch, incremented by each change of the registration.
type Epoch int32

// Isolation selects the offset up to which a fetch may read.
type Isolation int8

const (
	// ReadUncommitted sees up to the high watermark.
	ReadUncommitted Isolation = 0
	// ReadCommitted sees up to the last stable offset.
	ReadCommitted Isolation = 1
	// ReadLogEnd reads up to the log end offset. Only brokers use it.
	ReadLogEnd Isolation = 2
)

// AcksAll is acks=all: wait for the whole ISR.
const AcksAll = -1

// AppendQuery asks for one batch to be appended by the leader.
type AppendQuery struct {
	// RequiredAcks is AcksAll, 0 or 1. See NeedsMinimum.
	RequiredAcks int16
	// LeaderEpoch is the expected epoch, or record.NoLeaderEpoch for any.
	LeaderEpoch record.LeaderEpoch
	// Verification is for batches of transactions.
	Verification record.Verification
	// Oversize waives max.message.bytes, for a batch that the caller has checked against another limit.
	Oversize bool
	// Start applies if the log does not know the batch's producer. AppendTogether ignores it.
	Start record.Start
	// Quiet leaves it to the caller to notify the delayed fetches, also after an error, so that one
	// fetch response can carry several appends.
	Quiet bool
	// SyncLater leaves it to the caller to start the sync, so that one round takes a whole request.
	SyncLater bool
	// Copied is set for the batches of a mirror. A mirrored topic takes no others, and no other topic takes them.
	Copied bool
}

// AppendResult describes an appended batch.
type AppendResult struct {
	// BaseOffset and LastOffset of the batch in the log, both inclusive.
	BaseOffset, LastOffset int64
	// LogAppendTimeMs is set on LogAppendTime topics, otherwise record.NoTimestamp.
	LogAppendTimeMs int64
	// LogStartOffset is the first offset of the log, inclusive.
	LogStartOffset int64
	// LeaderEpoch in which the batch was appended, or found.
	LeaderEpoch record.LeaderEpoch
	// HighWatermark after the append, exclusive. The batch is committed once it exceeds LastOffset.
	HighWatermark int64
	// Duplicate is set for a retried batch; the offsets are the original's.
	Duplicate bool
	// Unsynced is set if the topic has opted out of syncing. With acks=1, the append then waits for nothing.
	Unsynced bool
}

// OffsetQuery is a ListOffsets request for one partition.
type OffsetQuery struct {
	TimestampMs int64 // or a special negative timestamp
	Isolation   Isolation
	LeaderEpoch record.LeaderEpoch // expected epoch; record.NoLeaderEpoch for any
	// AnyReplica allows a follower to respond.
	AnyReplica bool
	// WaitMs limits a search in remote storage; 0 selects remote.list.offsets.request.timeout.ms.
	WaitMs int64
}

// ReadQuery asks for the batches from an offset on.
type ReadQuery struct {
	// Offset of the first record wanted, inclusive.
	Offset int64
	// MaxBytes limits the result. With AtLeastOne, the first batch is returned whole even if larger.
	MaxBytes   int
	AtLeastOne bool
	// LeaderEpoch is the expected epoch, or record.NoLeaderEpoch for any.
	LeaderEpoch record.LeaderEpoch
	// LastFetchedEpoch is the epoch of the fetcher's last record, used to detect divergence.
	// record.NoLeaderEpoch skips the check.
	LastFetchedEpoch record.LeaderEpoch
	Isolation        Isolation
	// AnyReplica allows a follower to serve committed records (KIP-392).
	AnyReplica bool
	// Follower is set for a replica fetch. The read fills in its LeaderEpoch and LeaderEndOffset.
	Follower *FollowerFetch
	// AnnounceLater leaves it to the caller's AnnounceReads to wake what a follower's position has completed.
	AnnounceLater bool
	// WaitMs is how long the read may block for remote storage before it returns *Loading.
	WaitMs int64
	// Delayed marks the query of a fetch that waits for the records at Offset.
	Delayed bool
}

// ReadResult is the partition state returned with the batches.
type ReadResult struct {
	// HighWatermark and LastStableOffset are exclusive, LogStartOffset inclusive.
	HighWatermark, LastStableOffset, LogStartOffset int64
	LeaderEpoch                                     record.LeaderEpoch
	// Diverging is set if the fetcher's log has diverged and must be truncated.
	Diverging *EpochEnd
	// Settled is set if there is nothing to read, and repeating the read has the same result and no
	// effect until the replica reports a change.
	Settled bool
	// RestoredTo is the end of the backup from which the batches for a follower come, or 0.
	RestoredTo int64
	// WrittenMs is a time by which the batches for a follower that catches up had been written, or 0.
	WrittenMs int64
}

// The tagged fields of a partition in a Fetch response that carry ReadResult.RestoredTo and WrittenMs, each
// as an int64. Kafka skips both, and release 0.10 the second.
const (
	RestoredToTag = 0x534c52
	WrittenMsTag  = 0x534c57
)

// LogEndTag is the tagged field of a partition in a follower's Fetch request that has the end of its log, as
// an int64, while the records from the fetch offset on are not synced yet. The leader reads from that end.
// Kafka and release 0.11 skip the field and send those records again, so neither counts one as replicated.
const LogEndTag = 0x534c55

// Fetched is one partition of the leader's fetch response.
type Fetched struct {
	// LeaderEpoch is the request's.
	LeaderEpoch record.LeaderEpoch
	// FetchOffset is the follower's log end offset at the time of the request.
	FetchOffset int64
	// Batches are consecutive from FetchOffset; the last may be partial.
	Batches []byte
	// HighWatermark (exclusive) and LogStartOffset (inclusive) of the leader.
	HighWatermark, LogStartOffset int64
	// EndsBackup means that the batches complete a restore, at HighWatermark. A backup lacks markers and
	// perhaps tombstones, whether or not its batches show that.
	EndsBackup bool
	// RestoredTo and WrittenMs are from the leader's ReadResult.
	RestoredTo, WrittenMs int64
}

// Position holds the offsets of a replica's log.
type Position struct {
	// LogStartOffset is inclusive, LogEndOffset and HighWatermark are exclusive.
	LogStartOffset, LogEndOffset, HighWatermark int64
	// LastEpoch is the leader epoch of the last record, record.NoLeaderEpoch when none is known.
	LastEpoch record.LeaderEpoch
}

// TieredOffsets are what a follower knows of its leader's remote part.
type TieredOffsets struct {
	LogStartOffset, LocalLogStartOffset int64
	// LastOffset (inclusive) is the last that the leader has uploaded, and LastEpoch its leader epoch.
	LastOffset int64
	LastEpoch  record.LeaderEpoch
}

// EpochEnd is a leader epoch and the offset at which it ends, exclusive. Unknown:
// record.NoLeaderEpoch and record.NoOffset.
type EpochEnd struct {
	LeaderEpoch record.LeaderEpoch
	EndOffset   int64
}

// TimestampOffset is the result of a timestamp lookup. Without a match it holds record.NoOffset,
// record.NoTimestamp and record.NoLeaderEpoch.
type TimestampOffset struct {
	Offset      int64
	TimestampMs int64
	LeaderEpoch record.LeaderEpoch
}

// LogDir describes one log directory and the replicas in it.
type LogDir struct {
	Path string
	// Err is set when the directory is offline.
	Err error
	// Cordoned is set when the directory is closed for new replicas.
	Cordoned bool
	// TotalBytes and UsableBytes of its volume, -1 when unknown.
	TotalBytes, UsableBytes int64
	Replicas                []LogDirReplica
}

// LogDirReplica describes one replica in a log directory.
type LogDirReplica struct {
	Topic     string
	Partition int32
	SizeBytes int64
	// OffsetLag is how far the log end offset trails the high watermark or, for a future replica,
	// the current replica's log end offset.
	OffsetLag int64
	// IsFuture marks the target copy of a move between log directories.
	IsFuture bool
}
