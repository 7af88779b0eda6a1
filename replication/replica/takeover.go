package replica

import (
	"errors"

	"go.uber.org/zap"

	"sluice/replication/internal/removal"
	"sluice/storage/partlog"
	"sluice/storage/vfs"
)

// This file holds the last step of a move.

// takeOver replaces the current log with the future log. Writers block meanwhile; readers use
// either log. If a crash leaves both under the partition's name, placer.holder picks the new one.
func (mv *mover) takeOver(m *move, buffer *[]byte) (pauseMs int64, ended bool) {
	if err := m.log.Flush(); err != nil { // shortens the flush under the write lock
		return mv.failed(m, err)
	}
	if err := m.replica.log().LeaveJournal(); err != nil { // likewise for its Discard
		return mv.failed(m, err)
	}
	mv.set.applying.Lock()
	r, from := m.replica, m.replica.directory()
	done, err := mv.replaceLog(m, buffer)
	if done {
		mv.set.configureSyncing([]*Replica{r})
		r.advance(r.config.Load(), mv.set.options.NowMs()) // the copy is flushed, so it may cover more than the old log's last round
	}
	mv.set.applying.Unlock()
	if err != nil {
		return mv.failed(m, err)
	}
	if !done {
		return moveAwaitsOthers, false
	}
	r.logger().Info("log directory move completed",
		zap.String("from", from.Path()), zap.String("to", m.dir.Path()), zap.Int64("log_end_offset", r.LogEndOffset()))
	mv.retire(r, from)
	r.changed()
	return 0, true
}

// replaceLog is the part of takeOver under the write lock. If done is false, the caller retries.
func (mv *mover) replaceLog(m *move, buffer *[]byte) (done bool, err error) {
	r, nowMs := m.replica, mv.set.options.NowMs()
	r.flush.Lock()
	defer r.flush.Unlock()
	r.writer.Lock()
	defer r.writer.Unlock()
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.mu.ended || r.Gone() != nil || m.mu.noted != m.mu.truncations || mv.set.cleaner.Busy(cleanerLog{r}) {
		return false, nil
	}
	if _, gap := r.gapOffset(); gap || r.Incomplete() != nil {
		return false, nil // the copy has no ledger, and would hide the loss from the next start
	}
	for old := r.log(); m.log.LogEndOffset() < old.LogEndOffset(); {
		end := m.log.LogEndOffset()
		batches, err := r.batchesFrom(end, mv.set.options.Broker().MoveBytes, buffer)
		if err == nil {
			err = m.appendLocked(batches, nowMs)
		}
		if err != nil || m.log.LogEndOffset() == end {
			return false, err
		}
	}
	if m.log.LogEndOffset() != r.LogEndOffset() {
		return false, nil
	}
	if err := m.log.AdvanceLogStartOffset(r.LogStartOffset()); err != nil {
		return false, err
	}
	if err := m.log.Close(); err != nil {
		return false, err
	}
	bounds := r.removals.bounds.Copied()
	next, err := mv.promoteLocked(m, bounds)
	if err != nil {
		return false, err
	}
	r.removals.set(bounds)
	r.removals.saved = bounds
	r.removals.hasFile = true
	old := r.current.Load()
	r.restoreEpochLocked(next)
	r.setLog(next, m.dir)
	r.writer.ledger = ledger{} // the copy's segments are contiguous, so it has no gaps to accept
	next.SetConfig(&r.config.Load().Log)
	old.dir.planned--
	m.dir.planned++
	mv.set.checkpointer.stale = true // the checkpoints of the directory that it leaves
	m.mu.ended = true
	r.move.Store(nil)
	old.log.Discard()
	if err := old.dir.dir.RetirePartition(r.partition(), nowMs); err != nil {
		mv.set.options.Log.Error("failed to delete the source of a log directory move", zap.String("dir", old.dir.Path()), zap.Error(err))
	}
	return true, nil
}

// restoreEpochLocked gives a replacement log the start of the current leader epoch, which is not on
// disk until the first append.
func (r *Replica) restoreEpochLocked(next *partlog.Log) {
	if role := r.role.Load(); role.leader == r.set.nodeID() && next.LatestEpoch() < role.leaderEpoch {
		next.AssignEpochStart(role.leaderEpoch, role.epochStartOffset)
	}
}

// promoteLocked checkpoints the closed future log, renames it to the partition's name, and reopens
// it.
func (mv *mover) promoteLocked(m *move, bounds removal.Bounds) (*partlog.Log, error) {
	r := m.replica
	if future, ok := m.dir.dir.Future(r.partition()); ok {
		if err := writeBounds(mv.set.options.FS, future.Path, bounds); err != nil {
			return nil, err
		}
	}
	for _, name := range []string{recoveryPoints, logStartOffsets, highWatermarks, cleanedOffsets} {
		if err := mv.set.checkpointer.write(name, m.dir); err != nil {
			return nil, &partlog.Fault{Op: "write the " + name, Path: m.dir.Path(), Err: err}
		}
	}
	path, err := m.dir.dir.PromoteFuture(r.partition())
	if err != nil {
		return nil, &partlog.Fault{Op: "rename", Path: m.dir.Path(), Err: err}
	}
	next, err := mv.set.opener.openLogAt(path, m.dir.syncer, r.topicID, r.index, r.config.Load(), checkpoints{
		logStartOffset: m.log.LogStartOffset(), recoveryPoint: m.log.RecoveryPoint(), cleanedTo: r.cleanedTo.Load(), clean: true,
	})
	if err == nil && next.LogEndOffset() == m.log.LogEndOffset() {
		return next, nil
	}
	if err == nil {
		next.Discard()
		err = errors.New("promoted log is shorter than the future log was")
	}
	fault := &partlog.Fault{Op: "open", Path: path, Err: err}
	if err := m.dir.dir.RetirePartition(r.partition(), mv.set.options.NowMs()); err != nil {
		fault.Err = errors.Join(fault.Err, err)
	}
	return nil, fault
}

// retire removes a moved replica from the source directory's checkpoints.
func (mv *mover) retire(r *Replica, from *directory) {
	if err := from.dir.Failure(); err != nil {
		mv.set.fail(from, err)
		return
	}
	for name := range checkpointed {
		if mv.set.full(from) {
			return
		}
		if err := mv.set.checkpointer.write(name, from); err != nil && (!vfs.Passing(err) || from.dir.Failure() != nil) {
			mv.set.fail(from, err)
			return
		}
	}
}
