package replica

import (
	"errors"

	"go.uber.org/zap"

	"sluice/storage/partlog"
)

// A full disk is not a broken one, and no more is a process that may open no more files. The log that met it takes no more writes, as after any
// failed write, but the directory stays in use: reading goes on, and the log is opened anew once there is room again. What was acknowledged is
// in it; a torn end is cut off. As long as others are in sync they go on without this replica: nobody waits for a disk to be cleared.

const (
	// reopenIntervalMs is the least time between two attempts to open a log anew: each scans what is not flushed.
	reopenIntervalMs = 1000
	// spaceToWrite is the free space, in bytes, below which a disk counts as full.
	spaceToWrite = 1 << 20
)

// DirectoryState is how one log directory is.
type DirectoryState struct {
	Path      string
	Offline   error // why nothing in it can be read or written; nil while it works
	Full      bool  // there is no space to write to
	FreeBytes int64 // that may still be written to its volume; -1 where unknown
}

// Directories are the log directories and how they are now.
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

// full reports whether the directory's volume is known to have no space to speak of.
func (s *Set) full(d *directory) bool {
	_, free, err := s.options.FS.Usage(d.Path())
	return err == nil && free >= 0 && free < spaceToWrite
}

// Ready is nil when the log takes records, as far as is known. One that has stopped for want of space is opened anew once there is some.
func (r *Replica) Ready(nowMs int64) error {
	if r.log().Stopped() == nil {
		return nil
	}
	r.writer.Lock()
	err := r.readyLocked(nowMs)
	r.writer.Unlock()
	return r.check(err)
}

func (r *Replica) readyLocked(nowMs int64) error {
	err := r.log().Stopped()
	if err != nil && r.reopenedLocked(err, nowMs) {
		return nil
	}
	return err
}

// reopenedLocked opens the log anew if err says that it has stopped because there was no room, and the disk is not full any more.
func (r *Replica) reopenedLocked(err error, nowMs int64) bool {
	d := r.directory()
	fault := (*partlog.Fault)(nil)
	if !errors.As(err, &fault) || !fault.Passing() || nowMs-r.writer.reopenedMs < reopenIntervalMs || r.set.full(d) {
		return false
	}
	r.writer.reopenedMs = nowMs
	before := r.log()
	err = r.set.checkpointer.lower(r) // it may have been a truncation that the disk was too full for
	var after *partlog.Log
	if err == nil {
		after, err = r.set.opener.openLog(d, r.topic, r.topicID, r.index, r.config.Load(), checkpoints{
			logStartOffset: before.LogStartOffset(), recoveryPoint: before.RecoveryPoint(), cleanedTo: r.cleanedTo.Load(),
		})
	}
	if err == nil && flushesFirst(r.config.Load()) { // by asking for what follows, a follower says that it has all this on the disk
		if err = errors.Join(r.syncFolder(), after.Flush()); err != nil {
			after.Discard()
		}
	}
	if err != nil {
		r.logger().Warn("a log that met a full disk could not be opened anew yet", zap.Error(err))
		return false
	}
	r.logger().Info("a log that met a full disk is open anew",
		zap.Int64("log_end_offset", after.LogEndOffset()))
	r.restoreEpoch(after)
	r.current.Store(&stored{log: after, dir: d})
	if m := r.move.Load(); m != nil {
		m.truncate(after.LogEndOffset())
	}
	before.Discard()
	r.set.assigner.check(r)
	return true
}
