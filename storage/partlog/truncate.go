package partlog

import (
	"slices"

	"sluice/protocol/record"
	"sluice/storage/producer"
	"sluice/storage/segment"
)

// TruncateTo removes all records from offset on. If offset is inside a batch, the whole batch is
// removed but the log end offset is still offset. The caller checkpoints the recovery point before
// the next append.
func (l *Log) TruncateTo(offset int64) error {
	l.flushing.Lock()
	defer l.flushing.Unlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.writable(); err != nil {
		return err
	}
	if offset < 0 {
		return l.outOfRange(offset)
	}
	offset, err := l.truncationPointLocked(l.localTruncationPoint(offset))
	if err != nil {
		return err
	}
	l.noteTruncationLocked(offset)
	l.truncations.Add(1)
	defer l.truncations.Add(1)
	if err := l.truncateToLocked(offset); err != nil {
		return l.failedRenamingLocked("truncate", err)
	}
	return nil
}

func (l *Log) truncateToLocked(offset int64) error {
	if offset >= l.end.Load() {
		return l.epochs.TruncateFromEnd(l.end.Load())
	}
	segments := l.list()
	i := floor(segments, offset)
	if i < 0 {
		return l.startOverLocked(offset)
	}
	if s := l.saved; s != nil && offset < s.Local { // or the new records, even lost ones, would pass for offloaded
		if err := l.saveStartsLocked(starts{min(s.Log, offset), offset}); err != nil {
			return err
		}
	}
	if err := l.resetEndLocked(offset); err != nil {
		return err
	}
	l.recoveryPoint.Store(min(l.recoveryPoint.Load(), offset))
	l.start.Store(min(l.start.Load(), offset))
	l.logStart.Store(min(l.logStart.Load(), offset))
	l.copied = copied{}
	l.publishLocked(slices.Clone(segments[:i+1]))
	if err := l.discardFromEndLocked(segments[i+1:]); err != nil {
		return err
	}
	active := segments[i]
	l.rolled = slices.DeleteFunc(l.rolled, func(s *segment.Segment) bool { return s == active })
	if err := active.TruncateTo(offset, l.config.Load().IndexIntervalBytes); err != nil {
		return err
	}
	if offset <= l.unverified[active] {
		delete(l.unverified, active)
	}
	if len(active.Quarantined()) > 0 {
		active.Quarantine(nil)
		_ = l.saveQuarantineLocked() // the scrubber drops stale entries
	}
	l.recoveryPoint.Store(min(l.recoveryPoint.Load(), active.NextOffset()))
	if err := l.epochs.TruncateFromEnd(offset); err != nil {
		return err
	}
	if err := l.rebuildProducersLocked(offset); err != nil {
		return err
	}
	return l.syncDirLocked()
}

// syncDirLocked syncs the partition directory.
func (l *Log) syncDirLocked() error {
	err := l.fs.SyncDir(l.dir)
	if err == nil {
		l.renamed = false
	}
	return err
}

// discardFromEndLocked deletes segments that have left the end of the list, newest first, so that a
// crash leaves no gap.
func (l *Log) discardFromEndLocked(segments []*segment.Segment) error {
	for i, s := range slices.Backward(segments) {
		if !s.Created() {
			continue
		}
		err := l.discardLocked(s)
		if err == nil {
			err = l.syncDirLocked()
		}
		if err != nil {
			for _, left := range segments[:i+1] { // Discard reaches only the list
				left.Close()
			}
			return err
		}
	}
	return nil
}

// TruncateFullyAndStartAt removes everything; the log starts and ends at offset.
func (l *Log) TruncateFullyAndStartAt(offset int64) error {
	l.flushing.Lock()
	defer l.flushing.Unlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.writable(); err != nil {
		return err
	}
	if offset < 0 {
		return l.outOfRange(offset)
	}
	l.noteTruncationLocked(offset)
	l.truncations.Add(1)
	defer l.truncations.Add(1)
	if err := l.startOverLocked(offset); err != nil {
		return l.failedRenamingLocked("truncate", err)
	}
	return nil
}

func (l *Log) startOverLocked(offset int64) error {
	if err := l.emptyLocked(starts{offset, offset}); err != nil {
		return err
	}
	if err := l.epochs.Clear(); err != nil {
		return err
	}
	l.producers.Reset(offset)
	l.countProducersLocked()
	return l.persistEndLocked()
}

// emptyLocked removes all segments and producer snapshots. The log then ends at its local start.
func (l *Log) emptyLocked(at starts) error {
	if err := l.resetStartsLocked(at); err != nil {
		return err
	}
	old := l.list()
	if err := l.resetEndLocked(at.Local); err != nil {
		return err
	}
	l.logStart.Store(at.Log)
	l.start.Store(at.Local)
	l.recoveryPoint.Store(at.Local)
	l.copied = copied{}
	l.publishLocked([]*segment.Segment{l.newSegmentLocked(at.Local)})
	if err := l.discardFromEndLocked(old); err != nil {
		return err
	}
	for _, at := range slices.Clone(l.snapshots.Offsets()) {
		if err := l.snapshots.Remove(at); err != nil {
			return err
		}
	}
	return nil
}

// rebuildProducersLocked rebuilds the producer state at offset from the latest usable snapshot and
// later batches.
func (l *Log) rebuildProducersLocked(offset int64) error {
	for _, at := range slices.Clone(l.snapshots.Offsets()) {
		if at > offset || !l.continues(at) {
			if err := l.snapshots.Remove(at); err != nil {
				return err
			}
		}
	}
	if l.producers.EndOffset() == offset {
		return nil
	}
	return l.loadProducersLocked(offset)
}

// loadProducersLocked loads the latest snapshot at or before offset and replays up to offset.
// Readers see the old state until then, since a partial one would miss open transactions.
func (l *Log) loadProducersLocked(offset int64) error {
	rebuilt := l.newProducerTable()
	ok, err := l.snapshots.LoadLatest(rebuilt, offset, l.nowMs, l.expirationMs.Load())
	if err != nil {
		return err
	}
	from := rebuilt.EndOffset()
	if !ok {
		from = l.firstStored()
	}
	if err := l.replayProducers(rebuilt, from, offset, l.nowMs); err != nil {
		return err
	}
	rebuilt.SetEndOffset(offset)
	l.producers.TakeOver(rebuilt)
	l.countProducersLocked()
	return nil
}

// replayProducers applies the batches that begin in [from, to) to a table.
func (l *Log) replayProducers(into *producer.Table, from, to, nowMs int64) error {
	apply := func(header record.Batch) (bool, error) {
		if header.BaseOffset() >= to {
			return false, nil
		}
		_, _, err := into.Advance(header, nowMs)
		return true, err
	}
	segments := l.list()
	for i := max(floor(segments, from), 0); i < len(segments) && segments[i].BaseOffset() < to; i++ {
		if err := segments[i].Visit(from, apply); err != nil {
			return err
		}
	}
	return nil
}
