package partlog

import (
	"errors"
	"math"
	"os"
	"slices"

	"sluice/storage/segment"
	"sluice/storage/vfs"
)

// Files are deleted in two steps, as in Kafka: a rename hides them from the next start, and they are
// removed FileDeleteDelayMs later, when readers are done with them.

// inUseRetryMs is how long the removal of a file waits after the system has refused it.
const inUseRetryMs = 60_000

// pendingRemoval is a renamed file or segment awaiting removal.
type pendingRemoval struct {
	atMs    int64
	segment *segment.Segment // nil for a single file
	path    string           // of the single file
}

// discardLocked renames a segment's files and its producer snapshot for later removal. It does not
// change the segment list.
func (l *Log) discardLocked(s *segment.Segment) error {
	if err := l.discardSegmentLocked(s, segment.FailIfMissing); err != nil || !s.Created() {
		return err
	}
	return l.discardSnapshotLocked(s.BaseOffset())
}

func (l *Log) discardSegmentLocked(s *segment.Segment, missing segment.Missing) error {
	if s.Created() {
		if err := l.releaseLocked(s.BaseOffset()); err != nil {
			return err
		}
		if err := s.MarkDeleted(missing); err != nil {
			return err
		}
		l.renamed = true
		l.removals = append(l.removals, pendingRemoval{atMs: l.removalTimeMsLocked(), segment: s})
	}
	// Only now: a segment whose deletion was postponed still needs its flush.
	if i := slices.Index(l.rolled, s); i >= 0 {
		l.rolled = slices.Delete(slices.Clone(l.rolled), i, i+1)
	}
	return nil
}

func (l *Log) discardSnapshotLocked(offset int64) error {
	name, err := l.snapshots.MarkDeleted(offset)
	if name != "" && err == nil {
		l.removals = append(l.removals, pendingRemoval{atMs: l.removalTimeMsLocked(), path: name})
	}
	return err
}

func (l *Log) removalTimeMsLocked() int64 { return l.nowMs + l.config.Load().FileDeleteDelayMs }

// Purge removes all deleted files without waiting for FileDeleteDelayMs.
func (l *Log) Purge() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.shrinkableLocked(); err != nil {
		return err
	}
	if err := l.removePendingLocked(math.MaxInt64); err != nil {
		return l.failed("remove deleted segments", err)
	}
	return nil
}

// removePendingLocked removes the deleted files that are due by dueMs. One that is in use goes to
// the end of the queue; if the log is closed first, the next Open removes it.
func (l *Log) removePendingLocked(dueMs int64) error {
	var inUse []pendingRemoval
	defer func() { l.removals = append(l.removals, inUse...) }()
	for len(l.removals) > 0 && l.removals[0].atMs <= dueMs {
		if l.renamed {
			// Otherwise a crash could leave indexes without their log file, which Open takes for a loss.
			if err := l.syncDirLocked(); err != nil {
				return err
			}
		}
		d := l.removals[0]
		l.removals[0] = pendingRemoval{}
		l.removals = l.removals[1:]
		err := l.remove(d)
		if errors.Is(err, vfs.ErrInUse) {
			d.atMs = l.nowMs + inUseRetryMs
			inUse = append(inUse, d)
		} else if err != nil {
			return err
		}
	}
	if len(l.removals) == 0 {
		l.removals = nil
	}
	return nil
}

func (l *Log) remove(d pendingRemoval) error {
	if d.segment != nil {
		return d.segment.Remove()
	}
	if err := l.fs.Remove(d.path); !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return nil
}
