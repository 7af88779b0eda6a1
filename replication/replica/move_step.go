package replica

import (
	"errors"
	"math"
	"slices"

	"go.uber.org/zap"

	"sluice/protocol/record"
	"sluice/replication/partition"
	"sluice/storage/partlog"
)

// work does one step of a move.
func (mv *mover) work(m *move, buffer *[]byte) {
	if pauseMs, ended := mv.step(m, buffer); !ended {
		mv.put(m, mv.set.options.NowMs()+pauseMs)
	}
}

// step runs the next step of m, and returns the delay before the one after it.
func (mv *mover) step(m *move, buffer *[]byte) (pauseMs int64, ended bool) {
	r, nowMs := m.replica, mv.set.options.NowMs()
	if r.move.Load() != m {
		return 0, true
	}
	if r.Gone() != nil || m.dir.offlineError() != nil {
		mv.leave(m)
		return 0, true
	}
	if r.Incomplete() != nil { // the copy would hide the loss
		return moveAwaitsOthers, false
	}
	// A compaction that began before the move could remove a tombstone after its value was copied.
	if mv.set.cleaner.Busy(cleanerLog{r}) {
		return moveAwaitsOthers, false
	}
	if wait, err := mv.noteCopy(m); err != nil {
		return mv.failed(m, err)
	} else if wait {
		return moveAwaitsSpace, false
	}
	v := partition.MoveView{
		CurrentStart: r.log().LocalLogStartOffset(), CurrentEnd: r.LogEndOffset(), FutureEnd: m.log.LogEndOffset(), Throttled: mv.throttle.Exceeded(nowMs),
		Asked: mv.set.assigner.asked(m), Registered: mv.set.assigner.registered(r, m.dir.dir.ID()),
	}
	next := v.Next()
	if next == partition.MoveStartOver {
		if err := m.startOver(); err != nil {
			return mv.failed(m, err)
		}
		return 0, false
	}
	if next == partition.MoveCopy {
		if err := mv.copy(m, buffer, nowMs); err != nil {
			return mv.failed(m, err)
		}
		// Compare with the end offset from before this step, or a busy log is never caught up.
		v.FutureEnd = m.log.LogEndOffset()
		if next = v.Next(); next == partition.MoveCopy {
			return 0, false
		}
	}
	switch next {
	case partition.MoveAsk:
		mv.set.assigner.ask(m)
	case partition.MoveTakeOver:
		return mv.takeOver(m, buffer)
	case partition.MoveWait:
		if v.Throttled {
			return moveAwaitsOthers, false
		}
	}
	return moveAwaitsController, false
}

// noteCopy checkpoints a new or truncated future log. With a stale entry, recovery would trust
// unflushed data. wait is true if the disk is full.
func (mv *mover) noteCopy(m *move) (wait bool, err error) {
	m.mu.Lock()
	truncations, noted := m.mu.truncations, m.mu.noted
	m.mu.Unlock()
	if truncations == noted {
		return false, nil
	}
	if mv.set.full(m.dir) {
		return true, nil
	}
	for _, name := range []string{recoveryPoints, logStartOffsets} {
		if err := mv.set.checkpointer.write(name, m.dir); err != nil {
			return false, &partlog.Fault{Op: "write the " + name, Path: m.dir.Path(), Err: err}
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.mu.noted = truncations
	return false, nil
}

// copy appends the next batches to the future log.
func (mv *mover) copy(m *move, buffer *[]byte, nowMs int64) error {
	m.mu.Lock()
	truncations := m.mu.truncations
	from := m.log.LogEndOffset()
	m.mu.Unlock()
	batches, err := m.replica.batchesFrom(from, mv.set.options.Broker().MoveBytes, buffer)
	if err != nil {
		return err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.mu.ended || m.mu.truncations != truncations || m.mu.noted != truncations {
		return nil
	}
	if err := m.appendLocked(batches, nowMs); err != nil {
		return err
	}
	mv.throttle.Took(len(batches), nowMs)
	return m.log.AdvanceLogStartOffset(min(m.replica.LogStartOffset(), m.log.LogEndOffset()))
}

// batchesFrom reads batches into a buffer, which grows if the first batch does not fit.
func (r *Replica) batchesFrom(offset int64, maxBytes int, buffer *[]byte) ([]byte, error) {
	slice, err := reread(r, func(l *partlog.Log) (partlog.Slice, error) { return l.Read(offset, maxBytes, true, l.LogEndOffset()) })
	if outside := (*partlog.OffsetOutOfRange)(nil); errors.As(err, &outside) {
		return nil, nil // truncated concurrently
	}
	if err != nil {
		return nil, err
	}
	defer slice.Close()
	if slice.Bytes == 0 {
		return nil, nil
	}
	*buffer = slices.Grow((*buffer)[:0], int(slice.Bytes))[:slice.Bytes]
	if _, err := slice.File.ReadAt(*buffer, slice.Position); err != nil {
		return nil, &partlog.Fault{Op: "read", Path: slice.File.Name(), Err: err}
	}
	return *buffer, nil
}

// appendLocked appends batches to the copy. The caller holds mu.
func (m *move) appendLocked(batches []byte, nowMs int64) error {
	if len(batches) == 0 {
		return nil
	}
	first, _, err := record.Split(batches)
	if err != nil {
		return err
	}
	if end := m.log.LogEndOffset(); first.BaseOffset() < end && m.log.LogStartOffset() == end {
		// The log starts within a batch. A copy that has nothing yet starts with the whole batch.
		if err := m.log.TruncateFullyAndStartAt(first.BaseOffset()); err != nil {
			return err
		}
	}
	m.log.LastStableOffset(m.replica.HighWatermark()) // prunes completed transactions; see AppendMarker
	info, err := m.log.AppendReplicated(batches, math.MaxInt32, nowMs)
	if err == nil {
		m.log.SetWrittenMs(info.BaseOffset, m.replica.log().WrittenMs(info.LastOffset))
	}
	return err
}

// startOver empties the copy, and continues it where the local records of the current log start.
func (m *move) startOver() error {
	head, err := m.replica.log().Head()
	if err != nil {
		return err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.mu.ended {
		return nil
	}
	m.mu.truncations++
	return m.log.StartAfter(head)
}

// leave ends a move whose replica is gone or whose target is offline. The copy stays on disk.
func (mv *mover) leave(m *move) {
	mv.set.applying.Lock()
	defer mv.set.applying.Unlock()
	if r := m.replica; r.move.Load() == m {
		mv.set.checkpointer.stale = true
		m.dir.leftCopy.Store(true)
		m.close(r, (*partlog.Log).Discard)
		mv.set.assigner.wake.Notify()
	}
}

// failed handles a step's error. An I/O error takes the directory offline; any other error, such as
// a full disk, cancels the move.
func (mv *mover) failed(m *move, err error) (pauseMs int64, ended bool) {
	r := m.replica
	var fault *partlog.Fault
	switch {
	case r.move.Load() != m: // ended meanwhile
		return 0, true
	case r.Gone() != nil: // the next step sees it
		return 0, false
	}
	r.logger().Error("log directory move failed",
		zap.String("to", m.dir.Path()), zap.Error(err))
	if damaged(err) {
		r.scrubLog()
	}
	if errors.As(err, &fault) && !damaged(fault) {
		if at := mv.set.directoryOf(fault, m.dir); !fault.Passing() || at.dir.Failure() != nil {
			mv.set.fail(at, fault)
			return 0, false
		}
	}
	mv.set.applying.Lock()
	defer mv.set.applying.Unlock()
	if r.move.Load() == m {
		mv.abandonLocked(r)
	}
	return 0, true
}
