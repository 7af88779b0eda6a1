package partlog

import (
	"errors"
	"os"
	"path"
	"slices"

	"sluice/protocol/record"
	"sluice/storage/producer"
	"sluice/storage/segment"
	"sluice/storage/vfs"
)

// ErrChanged means that the log was truncated, or segments were deleted, during a compaction.
var ErrChanged = errors.New("the log changed during compaction")

// Closed returns the inactive segments and the active segment's base offset.
func (l *Log) Closed() (segments []*segment.Segment, activeBaseOffset int64) {
	all := l.list()
	last := len(all) - 1
	return all[:last:last], all[last].BaseOffset()
}

// Truncated returns the lowest truncation offset since the last call. ok is false if there was
// none.
func (l *Log) Truncated() (offset int64, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	offset, ok = l.truncatedTo, l.truncatedSince
	l.truncatedTo, l.truncatedSince = 0, false
	return offset, ok
}

// noteTruncationLocked records a truncation for Truncated.
func (l *Log) noteTruncationLocked(offset int64) {
	l.truncateAgingsLocked(offset)
	if !l.truncatedSince || offset < l.truncatedTo {
		l.truncatedTo, l.truncatedSince = offset, true
	}
}

// Cleaning is one compaction of a log. It runs concurrently with other operations; a truncation
// invalidates it.
type Cleaning struct {
	log         *Log
	truncations int64
	all         []*segment.Segment
}

// StartCleaning begins a compaction. There must be one at a time.
func (l *Log) StartCleaning() *Cleaning {
	c := &Cleaning{log: l, truncations: l.truncations.Load()}
	c.all, _ = l.Closed()
	return c
}

// Segments lists the segments, without the active one, that begin before an offset.
func (c *Cleaning) Segments(before int64) []*segment.Segment {
	n := len(c.all)
	for n > 0 && c.all[n-1].BaseOffset() >= before {
		n--
	}
	return slices.Clone(c.all[:n])
}

// Changed reports whether the log was truncated since the start, so that reads may be inconsistent.
func (c *Cleaning) Changed() bool { return c.log.truncations.Load() != c.truncations }

// Fault wraps an I/O error in a *Fault.
func (c *Cleaning) Fault(err error) error {
	return &Fault{Op: "compact", Path: c.log.dir, Err: err}
}

// Aborted lists the indexed aborted transactions that have records between two offsets and a marker
// at or after the first.
func (c *Cleaning) Aborted(from, upTo int64) ([]segment.AbortedTxn, error) {
	aborted, err := c.log.aborted(from, upTo)
	if err != nil {
		return nil, c.Fault(err)
	}
	return aborted, nil
}

// LastRecords gives the last batch of each producer.
func (c *Cleaning) LastRecords() map[record.ProducerID]producer.LastRecord {
	c.log.mu.Lock()
	defer c.log.mu.Unlock()
	return c.log.producers.LastRecords()
}

// TemporaryFile names a file in the log's directory that the compaction may create. If a crash
// leaves the file, the next start removes it, also that of an earlier release or of Kafka. Its suffix
// is not segment.CleanedSuffix, because such a file would make that start undo a committed swap.
func (c *Cleaning) TemporaryFile() (fsys vfs.FS, name string) {
	return c.log.fs, path.Join(c.log.dir, segment.FileName(0, ".keys"+segment.DeletedSuffix))
}

// Create creates a replacement segment at base. The caller must pass it to Replace or Discard.
func (c *Cleaning) Create(base int64) (*segment.Segment, error) {
	l := c.log
	if err := l.removeCleaned(base); err != nil {
		return nil, c.Fault(err)
	}
	l.mu.Lock()
	o := l.segmentOptionsLocked(base)
	l.mu.Unlock()
	s := segment.NewCleaned(o)
	if err := s.Create(); err != nil {
		return nil, errors.Join(c.Fault(err), c.Discard(s))
	}
	return s, nil
}

// removeCleaned removes the leftovers of a failed compaction.
func (l *Log) removeCleaned(base int64) error {
	for _, suffix := range []string{segment.LogSuffix, segment.OffsetSuffix, segment.TimeSuffix, segment.TxnSuffix} {
		name := segment.FileName(base, suffix+segment.CleanedSuffix)
		if err := l.fs.Remove(path.Join(l.dir, name)); err != nil && !errors.Is(err, os.ErrNotExist) {
			return err
		}
	}
	return nil
}

// Discard deletes a segment returned by Create.
func (c *Cleaning) Discard(cleaned *segment.Segment) error {
	cleaned.Close()
	if err := c.log.removeCleaned(cleaned.BaseOffset()); err != nil {
		return c.Fault(err)
	}
	return nil
}

// Replace syncs cleaned and swaps it in for old, whose files are removed later. After ErrChanged or
// segment.ErrInUse the log is unchanged.
func (c *Cleaning) Replace(cleaned *segment.Segment, old []*segment.Segment, nowMs int64) error {
	l := c.log
	if err := c.complete(cleaned); err != nil {
		return c.Fault(err)
	}
	l.flushing.Lock()
	defer l.flushing.Unlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.writable(); err != nil {
		return err
	}
	l.atLocked(nowMs)
	segments := l.list()
	at := slices.Index(segments, old[0])
	if c.Changed() || at < 0 || at+len(old) >= len(segments) || !slices.Equal(segments[at:at+len(old)], old) {
		return ErrChanged
	}
	if err := l.releaseLocked(old[len(old)-1].BaseOffset()); err != nil {
		return err
	}
	// Retention may count from the last write, and each compaction would start it again. A failure only
	// keeps the records for longer.
	if atMs, err := old[len(old)-1].Modified(); err == nil {
		_ = cleaned.SetModified(atMs)
	}
	// Make readers retry if their files disappear.
	l.truncations.Add(1)
	defer func() { c.truncations = l.truncations.Add(1) }()
	if err := segment.Swap(cleaned, old); err != nil {
		if errors.Is(err, segment.ErrInUse) {
			return err
		}
		return l.failedRenamingLocked("swap in a compacted segment", err)
	}
	cleaned.NamesSynced(cleaned.Names())
	replaced := append(slices.Clone(segments[:at]), cleaned)
	l.publishLocked(append(replaced, segments[at+len(old):]...))
	if err := l.scheduleRemovalLocked(old); err != nil {
		return l.failed("delete compacted segments", err)
	}
	l.saveManifestLocked()
	return nil
}

// complete finishes a segment and makes it durable.
func (c *Cleaning) complete(cleaned *segment.Segment) error {
	if err := cleaned.Finish(); err != nil {
		return err
	}
	if err := cleaned.Idle(); err != nil {
		return err
	}
	if err := cleaned.SyncLog(); err != nil {
		return err
	}
	if err := cleaned.SyncIndexes(); err != nil {
		return err
	}
	return c.log.fs.SyncDir(c.log.dir)
}

// scheduleRemovalLocked schedules replaced segments for removal. The first one's producer snapshot
// passes to the replacement.
func (l *Log) scheduleRemovalLocked(old []*segment.Segment) error {
	atMs := l.nowMs + l.config.Load().FileDeleteDelayMs
	for i, s := range old {
		if j := slices.Index(l.rolled, s); j >= 0 {
			l.rolled = slices.Delete(slices.Clone(l.rolled), j, j+1)
		}
		l.removals = append(l.removals, pendingRemoval{atMs: atMs, segment: s})
		if i == 0 {
			continue
		}
		if err := l.discardSnapshotLocked(s.BaseOffset()); err != nil {
			return err
		}
	}
	return nil
}
