package partition

import (
	"fmt"

	"sluice/protocol/record"
)

// NotLeader means that this broker does not lead the partition. LeaderID is -1 if unknown.
type NotLeader struct {
	LeaderID    BrokerID
	LeaderEpoch record.LeaderEpoch
}

func (e *NotLeader) Error() string {
	return fmt.Sprintf("this broker does not lead the partition: leader %d in epoch %d", e.LeaderID, e.LeaderEpoch)
}

// Unknown means that the partition does not exist, or that this broker has no replica of it.
type Unknown struct {
	Topic     string
	Partition int32
}

func (e *Unknown) Error() string {
	return fmt.Sprintf("no replica of %s-%d here", e.Topic, e.Partition)
}

// FencedLeaderEpoch means that the request's leader epoch is older than the current one.
type FencedLeaderEpoch struct{ Requested, Current record.LeaderEpoch }

func (e *FencedLeaderEpoch) Error() string {
	return fmt.Sprintf("leader epoch %d is older than the current %d", e.Requested, e.Current)
}

// UnknownLeaderEpoch means that the request's leader epoch is newer than this broker's.
type UnknownLeaderEpoch struct{ Requested, Current record.LeaderEpoch }

func (e *UnknownLeaderEpoch) Error() string {
	return fmt.Sprintf("leader epoch %d is newer than the current %d", e.Requested, e.Current)
}

// NotEnoughReplicas means that the ISR is below min.insync.replicas for an acks=all write. Appended
// is set if the records reached the leader's log anyway.
type NotEnoughReplicas struct {
	InSync, Minimum int
	Appended        bool
}

func (e *NotEnoughReplicas) Error() string {
	if e.Appended {
		return fmt.Sprintf("ISR size fell to %d after the append, below min.insync.replicas %d", e.InSync, e.Minimum)
	}
	return fmt.Sprintf("ISR size %d is below min.insync.replicas %d", e.InSync, e.Minimum)
}

// StorageOffline means that the partition's log directory has failed.
type StorageOffline struct {
	Dir string
	Err error
}

func (e *StorageOffline) Error() string {
	return fmt.Sprintf("log directory %s is offline: %v", e.Dir, e.Err)
}
func (e *StorageOffline) Unwrap() error { return e.Err }

// StorageFull means that disk space or file descriptors ran out. The log directory stays online,
// and operations that need neither continue. The others resume when the condition clears.
type StorageFull struct {
	Dir string
	Err error
}

func (e *StorageFull) Error() string {
	return fmt.Sprintf("log directory %s is temporarily out of space: %v", e.Dir, e.Err)
}
func (e *StorageFull) Unwrap() error { return e.Err }

// DeletionRefused means that the topic's cleanup.policy does not allow DeleteRecords.
type DeletionRefused struct{ Topic string }

func (e *DeletionRefused) Error() string {
	return fmt.Sprintf("records of %s cannot be deleted: its cleanup.policy does not include delete", e.Topic)
}

// ReadOnly means that a mirror copies the topic, so clients cannot write to it.
type ReadOnly struct{ Topic string }

func (e *ReadOnly) Error() string {
	return fmt.Sprintf("%s is read-only while a mirror copies it: write to the source, or switch over with `sluice mirror stop`", e.Topic)
}

// OffsetOutOfRange means that a read or deletion named an offset outside [LogStartOffset, UpTo).
type OffsetOutOfRange struct{ Requested, LogStartOffset, UpTo int64 }

func (e *OffsetOutOfRange) Error() string {
	return fmt.Sprintf("offset %d is outside of %d..%d", e.Requested, e.LogStartOffset, e.UpTo)
}

// OffsetNotAvailable means that a new leader does not yet know which offsets are committed. It is
// retriable.
type OffsetNotAvailable struct{ HighWatermark, EpochStartOffset int64 }

func (e *OffsetNotAvailable) Error() string {
	return fmt.Sprintf("the high watermark %d has not reached the start %d of this leader's epoch", e.HighWatermark, e.EpochStartOffset)
}

// Diverged means that the follower's log changed during a fetch, so the fetched batches do not
// continue it.
type Diverged struct{ FetchOffset, LogEndOffset int64 }

func (e *Diverged) Error() string {
	return fmt.Sprintf("records from offset %d on do not continue a log that ends at %d", e.FetchOffset, e.LogEndOffset)
}

// MovedToTiered tells a follower that the leader holds an offset only in remote storage.
type MovedToTiered struct{ Offset int64 }

func (e *MovedToTiered) Error() string {
	return fmt.Sprintf("offset %d has moved to tiered storage", e.Offset)
}

// Loading means that a download from remote storage has yet to finish. The replica reports a change
// when it has.
type Loading struct{}

func (*Loading) Error() string { return "waiting for tiered storage" }

// RemoteFailure means that remote storage could not supply records. A later attempt may succeed.
type RemoteFailure struct {
	Damaged bool // an object has the wrong content
	Err     error
}

func (e *RemoteFailure) Error() string { return "tiered storage: " + e.Err.Error() }
func (e *RemoteFailure) Unwrap() error { return e.Err }

// AwaitsHealthyCopy means that a consumer's next batch is damaged on this broker, and that a repair or
// another leader is likely to supply it. Clients would pass CORRUPT_MESSAGE on to the application.
type AwaitsHealthyCopy struct{ Err error }

func (e *AwaitsHealthyCopy) Error() string { return "waiting for a healthy copy: " + e.Err.Error() }
func (e *AwaitsHealthyCopy) Unwrap() error { return e.Err }
