package partlog

import (
	"errors"
	"os"
	"slices"

	"sluice/storage/segment"
)

// Flush makes everything durable that was appended before the call, and raises the recovery point.
func (l *Log) Flush() error { return l.flushTo(l.end.Load()) }

// FlushDue reports whether the log has unflushed records and FlushMs have passed since the last
// flush. A log that syncs has no need of that bound.
func (l *Log) FlushDue(nowMs int64) bool {
	return !l.syncing.Load() && l.end.Load() > l.recoveryPoint.Load() && nowMs-l.lastFlushMs.Load() >= l.config.Load().FlushMs
}

// flushRolled flushes the rolled segments, in the background if possible.
func (l *Log) flushRolled() error {
	base := l.last().BaseOffset()
	if l.background == nil {
		return l.flushTo(base)
	}
	l.background(func() {
		// A failure is stored and fails the next append. After Close or Discard this is a no-op.
		_ = l.flushTo(base)
	})
	return nil
}

// flushTo makes all records below offset durable without blocking appends:
//
//  1. Under mu, save the epoch cache and collect the unsynced files.
//  2. Without mu, sync them and, if needed, the directory.
//  3. Under mu, raise the recovery point.
func (l *Log) flushTo(offset int64) error {
	l.flushing.Lock()
	defer l.flushing.Unlock()
	l.mu.Lock()
	err := l.writable()
	var f flush
	if err == nil {
		end := l.end.Load()
		offset = min(offset, end) // after a truncation, later appends must not count as flushed
		if err = l.epochs.Save(end); err != nil {
			err = l.failed("flush", err)
		}
		f = l.collectLocked(offset)
		l.flushesTo = offset
	}
	nowMs := l.nowMs
	l.mu.Unlock()
	if err != nil {
		return err
	}
	if err := l.syncFlushingLocked(f); err != nil {
		return l.failed("flush", err)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.syncedLocked(f)
	l.flushedLocked(offset)
	if len(f.rolled) > 0 {
		l.saveManifestLocked()
	}
	l.flushesTo = 0
	l.lastFlushMs.Store(nowMs)
	return nil
}

// flushedLocked raises the recovery point, at most to the end of the last batch. After a truncation
// inside a batch, reopening moves the log end offset back there, and later appends must not count
// as flushed.
func (l *Log) flushedLocked(offset int64) {
	l.recoveryPoint.Store(max(l.recoveryPoint.Load(), min(offset, l.last().NextOffset())))
}

// flush lists the files to sync.
type flush struct {
	rolled    []*segment.Segment
	active    *segment.Segment // nil if it needs no sync
	names     []namedSegment
	snapshots []int64
	epochs    bool // the file of leader epochs was replaced
}

// namedSegment is a segment with unsynced directory entries, and its Names count.
type namedSegment struct {
	segment *segment.Segment
	names   int
}

// collectLocked returns the files to sync for all records below offset.
func (l *Log) collectLocked(offset int64) flush {
	f := flush{rolled: l.rolled, snapshots: l.snapshots.Unsynced()}
	l.rolled = nil
	// Skip the active segment's indexes: recovery rebuilds them.
	if active := l.last(); active.Created() && active.BaseOffset() < offset && offset > l.recoveryPoint.Load() && !slices.Contains(f.rolled, active) {
		f.active = active
	}
	for _, s := range append(slices.Clone(f.rolled), f.active) {
		if s != nil && s.NamesUnsynced() {
			f.names = append(f.names, namedSegment{s, s.Names()})
		}
	}
	return f
}

// syncFlushingLocked syncs the collected files. It needs flushing, but not mu. A failure stops the
// log, so nothing is requeued.
func (l *Log) syncFlushingLocked(f flush) error {
	for _, s := range f.rolled {
		if err := gone(s.SyncLog(), s); err != nil {
			return err
		}
		if err := gone(s.SyncIndexes(), s); err != nil {
			return err
		}
	}
	if f.active != nil {
		if err := gone(f.active.SyncLog(), f.active); err != nil {
			return err
		}
	}
	if err := l.snapshots.Sync(f.snapshots); err != nil {
		return err
	}
	if len(f.names) == 0 && len(f.snapshots) == 0 && !f.epochs {
		return nil
	}
	return l.fs.SyncDir(l.dir)
}

// syncedLocked records a successful sync.
func (l *Log) syncedLocked(f flush) {
	for _, s := range f.names {
		s.segment.NamesSynced(s.names)
	}
}

// gone ignores a missing file of a concurrently deleted segment.
func gone(err error, s *segment.Segment) error {
	if errors.Is(err, os.ErrNotExist) && s.Deleted() {
		return nil
	}
	return err
}
