package replica

import (
	"errors"

	"go.uber.org/zap"

	"sluice/protocol/record"
	"sluice/storage/partlog"
)

// A full disk, exhausted file descriptors or a file in use on Windows do not take a directory
// offline. The affected log rejects appends, keeps serving reads and deleting old records, and is
// reopened when the condition clears. Reopening keeps acknowledged records and truncates a torn
// tail. Meanwhile any other ISR members continue without this replica.

const (
	// reopenIntervalMs is the minimum interval between attempts to reopen a log; each one scans the
	// unflushed segments.
	reopenIntervalMs = 1000
	// spaceToWrite is the free space, in bytes, below which a disk counts as full.
	spaceToWrite = 1 << 20
)

// DirectoryState is the status of one log directory.
type DirectoryState struct {
	Path      string
	Offline   error // the cause; nil while online
	Full      bool  // there is no space to write to
	FreeBytes int64 // usable bytes on the volume; -1 if unknown
}

// Directories returns the current status of each log directory.
func (s *Set) Directories() []DirectoryState {
	states := make([]DirectoryState, len(s.dirs))
	for i, d := range s.dirs {
		states[i] = DirectoryState{Path: d.Path(), Offline: d.offlineError(), FreeBytes: -1}
		if states[i].Offline != nil {
			continue
		}
		if _, free, err := s.options.FS.Usage(d.Path()); err == nil && free >= 0 {
			states[i].FreeBytes, states[i].Full = free, free < spaceToWrite
		}
	}
	return states
}

// full reports whether the volume is known to have less than spaceToWrite free.
func (s *Set) full(d *directory) bool {
	_, free, err := s.options.FS.Usage(d.Path())
	return err == nil && free >= 0 && free < spaceToWrite
}

// Ready returns nil if the log accepts appends. It reopens a log stopped by a full disk once there
// is space.
func (r *Replica) Ready(nowMs int64) error {
	if r.log().Stopped() == nil {
		return r.pausedToYield()
	}
	defer r.changedSince(r.LogEndOffset())
	r.writer.Lock()
	err := r.readyLocked(nowMs)
	r.writer.Unlock()
	return r.check(err)
}

// FollowLogStart deletes the records below the leader's log start offset. It is for a follower that
// cannot fetch because its disk is full, and otherwise learns that offset from each fetch.
func (r *Replica) FollowLogStart(leaderEpoch record.LeaderEpoch, leaderStartOffset int64) error {
	before := r.LogStartOffset()
	err := r.followLogStart(leaderEpoch, leaderStartOffset)
	if r.LogStartOffset() != before {
		r.changed()
	}
	return r.check(err)
}

func (r *Replica) followLogStart(leaderEpoch record.LeaderEpoch, leaderStartOffset int64) error {
	r.writer.Lock()
	defer r.writer.Unlock()
	if err := r.followingLocked(leaderEpoch); err != nil {
		return err
	}
	log := r.log()
	if err := log.AdvanceLogStartOffset(min(leaderStartOffset, r.Position().LogEndOffset)); err != nil {
		return err
	}
	// Retention stops at the high watermark, which must therefore not stay below the log start offset.
	r.writer.state.LogTruncated(log.LocalLogStartOffset(), log.LogEndOffset())
	r.setHighWatermark(r.writer.state.HighWatermark())
	return nil
}

func (r *Replica) readyLocked(nowMs int64) error {
	err := r.log().Stopped()
	if err != nil && r.reopenedLocked(err, nowMs) {
		return nil
	}
	return err
}

// reopenedLocked reopens the log if err is transient and the disk has space, and reports whether it
// did.
func (r *Replica) reopenedLocked(err error, nowMs int64) bool {
	d := r.directory()
	fault := (*partlog.Fault)(nil)
	if !errors.As(err, &fault) || !fault.Passing() || nowMs-r.writer.reopenedMs < reopenIntervalMs || r.set.full(d) {
		return false
	}
	r.writer.reopenedMs = nowMs
	before := r.log()
	err = before.LeaveJournal() // recovery may change its files
	before.CloseIdleFiles()
	if err == nil {
		err = r.set.checkpointer.lower(r) // the failed write may have been a truncation's checkpoint
	}
	var after *partlog.Log
	if err == nil {
		after, err = r.set.opener.openLog(d, r.topic, r.topicID, r.index, r.config.Load(), checkpoints{
			logStartOffset: before.LogStartOffset(), recoveryPoint: before.RecoveryPoint(), cleanedTo: r.cleanedTo.Load(),
		}, nil) // no audit follows, so a new gap would go unnoticed
	}
	if err == nil {
		after.SetSyncing(before.Syncing())
		if err = after.LeaveJournal(); err != nil { // or Synced would fall until the next append's round
			after.Discard()
		}
	}
	if err != nil {
		r.logger().Warn("failed to reopen log after a transient storage error; will retry", zap.Error(err))
		return false
	}
	r.logger().Info("reopened log after a transient storage error",
		zap.Int64("log_end_offset", after.LogEndOffset()))
	r.restoreEpochLocked(after)
	r.setLog(after, d)
	if m := r.move.Load(); m != nil {
		m.truncateLocked(after.LogEndOffset())
	}
	before.Discard()
	r.set.assigner.check(r)
	return true
}
