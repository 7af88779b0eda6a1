package partlog

import (
	"cmp"
	"errors"
	"io/fs"
	"math"
	"slices"

	"sluice/protocol/ext/keep"
	"sluice/storage/segment"
	"sluice/storage/vfs"
)

// Retain deletes the segments below the high watermark that breach retention by time, size or log
// start offset, and returns their number. The log start offset may advance. It also removes files
// deleted FileDeleteDelayMs ago, rebuilds indexes that readers found damaged, and frees the buffers
// of a log idle since the last call. A segment that is in use on Windows stays until a later call.
func (l *Log) Retain(nowMs, highWatermark int64) (int, error) {
	return l.shrink(nowMs, highWatermark, false)
}

// Reclaim is Retain for a full disk, and needs no free space. It also deletes the active segment if
// that is entirely below the log start offset, and leaves the indexes alone. Purge frees the space.
func (l *Log) Reclaim(nowMs, highWatermark int64) (int, error) {
	return l.shrink(nowMs, highWatermark, true)
}

func (l *Log) shrink(nowMs, highWatermark int64, full bool) (int, error) {
	l.flushing.Lock()
	l.mu.Lock()
	active := l.last()
	deleted, err := l.shrinkLocked(nowMs, highWatermark, full)
	rolled := l.last().BaseOffset() != active.BaseOffset()
	// A tiered log deletes only flushed segments, and recovery leaves some unflushed.
	unflushed := l.config.Load().Tiered && l.recoveryPoint.Load() < l.last().BaseOffset()
	l.mu.Unlock()
	l.flushing.Unlock()
	if err != nil || !rolled && !unflushed || l.Stopped() != nil {
		return deleted, err
	}
	return deleted, l.flushRolled()
}

func (l *Log) shrinkLocked(nowMs, highWatermark int64, full bool) (deleted int, err error) {
	if err := l.shrinkableLocked(); err != nil {
		return 0, err
	}
	l.atLocked(nowMs)
	deleted, err = l.deleteExpiredLocked(highWatermark, full)
	if err != nil {
		return deleted, l.failed("delete old segments", err)
	}
	if err := l.removePendingLocked(l.nowMs); err != nil {
		return deleted, l.failed("remove deleted segments", err)
	}
	if l.Stopped() != nil {
		return deleted, nil //nolint:nilerr // the deletion succeeded; Stopped reports the earlier failure
	}
	if full { // indexes need space, and the other logs need what this one has preallocated
		if err := l.last().ReleaseReserved(); err != nil && !vfs.OutOfSpace(err) {
			return deleted, l.failed("release preallocated space", err)
		}
		return deleted, nil
	}
	if err := l.maintainIndexesLocked(); err != nil {
		return deleted, l.failed("write indexes", err)
	}
	return deleted, nil
}

// deleteExpiredLocked applies the conditions in Kafka's order. Each is evaluated after the deletions
// of the one before.
func (l *Log) deleteExpiredLocked(highWatermark int64, full bool) (deleted int, err error) {
	c := l.config.Load()
	conditions := []func(*Config) deletable{func(*Config) deletable { return l.belowStartLocked(full) }}
	if c.Delete && !c.Tiered {
		conditions = append(conditions, l.beyondSizeLocked, l.beyondTimeLocked)
	}
	for _, condition := range conditions {
		expired, err := l.countOldestLocked(highWatermark, condition(c))
		if err != nil {
			return deleted, err
		}
		n, err := l.deleteOldestLocked(expired)
		deleted += n
		if errors.Is(err, segment.ErrPostponed) {
			return deleted, nil
		}
		if err != nil {
			return deleted, err
		}
	}
	if !c.Tiered {
		return deleted, l.noteExpiredLocked(*c, highWatermark)
	}
	n, err := l.offloadLocked(c, highWatermark, full)
	if errors.Is(err, segment.ErrPostponed) {
		err = nil
	}
	return deleted + n, err
}

// noteExpiredLocked finds the result of ExpiredTo.
func (l *Log) noteExpiredLocked(c Config, highWatermark int64) error {
	held := c.AllNeeded || l.neededFrom.Load() < l.end.Load() && c.Rule != c.WithoutQueues()
	if !held || !c.Delete { // spares most logs a second pass, and its system calls
		l.SetExpiredTo(0)
		return nil
	}
	c.Rule = c.WithoutQueues()
	bySize, sizeErr := l.countOldestLocked(highWatermark, l.beyondSizeLocked(&c))
	byTime, timeErr := l.countOldestLocked(highWatermark, l.beyondTimeLocked(&c))
	end := l.end.Load()
	if n, segments := max(bySize, byTime), l.list(); n < len(segments) {
		end = segments[n].BaseOffset()
	}
	l.SetExpiredTo(end)
	return cmp.Or(sizeErr, timeErr)
}

// ExpiredTo returns the offset below which the last check would have deleted the records if no queue
// needed any. It may be below the log start offset.
func (l *Log) ExpiredTo() int64 { return l.expiredTo.Load() }

// SetExpiredTo is for a tiered log, whose retention the caller applies.
func (l *Log) SetExpiredTo(offset int64) { l.expiredTo.Store(offset) }

// deletable reports whether a segment may be deleted, given the next one's base offset.
type deletable func(s *segment.Segment, next int64) (bool, error)

func none(*segment.Segment, int64) (bool, error) { return false, nil }

// belowStartLocked selects segments entirely below the log start offset. As in Kafka, it normally
// spares the active one.
func (l *Log) belowStartLocked(activeToo bool) deletable {
	start, active := l.start.Load(), l.last()
	return func(s *segment.Segment, next int64) (bool, error) {
		return (activeToo || s != active) && next <= start, nil
	}
}

// beyondSizeLocked selects segments while at least RetentionBytes would remain.
func (l *Log) beyondSizeLocked(c *Config) deletable {
	surplus := l.SizeBytes() - c.RetentionBytes
	if c.RetentionBytes < 0 || surplus < 0 {
		return none
	}
	neededFrom := max(l.neededFrom.Load(), l.logStart.Load())
	return func(s *segment.Segment, next int64) (bool, error) {
		if surplus < s.Size() || !c.SizeRemoves(next > neededFrom) {
			return false, nil
		}
		surplus -= s.Size()
		return true, nil
	}
}

// SetNeededFrom tells Retain and Reclaim that no queue needs a record below an offset.
func (l *Log) SetNeededFrom(offset int64) { l.neededFrom.Store(offset) }

// beyondTimeLocked selects segments whose newest record has expired. For a tiered log, c has the
// local retention.
func (l *Log) beyondTimeLocked(c *Config) deletable {
	if c.RetentionMs < 0 && c.FinishedMs <= 0 {
		return none
	}
	neededFrom := max(l.neededFrom.Load(), l.logStart.Load())
	lastWrite := lastWrites(l.list())
	return func(s *segment.Segment, next int64) (bool, error) {
		if s.Size() == 0 {
			return true, nil // emptied by compaction
		}
		largest, err := s.MaxTimestamp()
		newest := largest.TimestampMs
		// A tiered record has a copy, and one date in the future would keep all later segments on the disk.
		if err == nil && (newest < 0 || c.Tiered && newest > l.nowMs) {
			newest, err = lastWrite(s)
		}
		nowMs := l.nowMs + l.AgedMs(next-1)
		last := keep.Record{AgeMs: nowMs - newest, SinceWriteMs: math.MaxInt64, Needed: next > neededFrom}
		if err == nil && c.RetainsFromWrite && c.Removes(last) { // only now, because it costs a system call
			newest, err = lastWrite(s)
			last.SinceWriteMs = nowMs - newest
		}
		return c.Removes(last), err
	}
}

// lastWrites returns Segment.Modified for segments in ascending order. If a file is gone, it takes the time
// of the next one that exists, which is no earlier. The absence must not make the segment due: other
// replicas may have its records, and would delete them too.
func lastWrites(segments []*segment.Segment) func(*segment.Segment) (int64, error) {
	return func(s *segment.Segment) (int64, error) {
		for segments[0].BaseOffset() < s.BaseOffset() {
			segments = segments[1:]
		}
		atMs, err := segments[0].Modified()
		for errors.Is(err, fs.ErrNotExist) && len(segments) > 1 {
			segments = segments[1:]
			atMs, err = segments[0].Modified()
		}
		return atMs, err
	}
}

// countOldestLocked counts the oldest segments that are below the high watermark and meet the
// condition. An empty active segment does not count.
func (l *Log) countOldestLocked(highWatermark int64, condition deletable) (int, error) {
	segments := l.list()
	for i, s := range segments {
		next := l.end.Load()
		if i+1 < len(segments) {
			next = segments[i+1].BaseOffset()
		} else if s.Size() == 0 || s.BaseOffset() == next {
			return i, nil
		}
		if highWatermark < next {
			return i, nil
		}
		if ok, err := condition(s, next); err != nil || !ok {
			return i, err
		}
	}
	return len(segments), nil
}

// deleteOldestLocked deletes the n oldest segments, which may include the active one, and returns
// how many of them it deleted.
func (l *Log) deleteOldestLocked(n int) (deleted int, err error) {
	if n == 0 {
		return 0, nil
	}
	if n == len(l.list()) {
		if err := l.replaceActiveLocked(); err != nil {
			return 0, err
		}
	}
	segments := l.list()
	if n == len(segments)-1 {
		// Only the active segment will record the log end offset, so it must be durable.
		if err := l.persistEndLocked(); err != nil {
			return 0, err
		}
	}
	// A roll's flush may still be waiting. Without its snapshot, a power failure would leave nothing of
	// the deleted records' producers, and their retries would be appended again.
	if err := l.syncFlushingLocked(flush{snapshots: l.snapshots.Unsynced()}); err != nil {
		return 0, err
	}
	// Renamed files stay readable, so the list and the log start offset follow the renames. They
	// then cover exactly the segments that could be deleted.
	for _, s := range segments[:n] {
		if err = l.discardOldestLocked(s); err != nil {
			break
		}
		deleted++
	}
	if deleted == 0 {
		return 0, err
	}
	if base := segments[deleted].BaseOffset(); l.config.Load().Tiered {
		l.start.Store(max(l.start.Load(), base))
	} else {
		l.advanceStartLocked(base)
		// Once the renamed files are gone, only the epochs tell MissingHead that this was no loss. A
		// failure must not stop the deletion, which may be what frees the disk; the next flush saves them.
		_ = l.epochs.Save(l.end.Load())
	}
	l.publishLocked(slices.Clone(segments[deleted:]))
	return deleted, err
}

func (l *Log) discardOldestLocked(s *segment.Segment) error {
	if l.renamed {
		// Make each deletion durable before the next, so that a crash leaves no gap.
		if err := l.syncDirLocked(); err != nil {
			return err
		}
	}
	if err := l.discardSegmentLocked(s, segment.SkipIfMissing); err != nil {
		if !errors.Is(err, segment.ErrPostponed) {
			l.outdated = true
		}
		return err
	}
	if l.config.Load().Tiered {
		// Until the deletion is durable, this snapshot may be all that remains of the offloaded records.
		if err := l.syncDirLocked(); err != nil {
			l.outdated = true
			return err
		}
	}
	// Open removes a snapshot that is left below the log start offset.
	if err := l.discardSnapshotLocked(s.BaseOffset()); err != nil && !vfs.Passing(err) && !errors.Is(err, fs.ErrNotExist) {
		l.outdated = true
		return err
	}
	return nil
}

// replaceActiveLocked starts an empty active segment, so that all others can be deleted.
//
// A roll writes indexes and a producer snapshot. Without space for them the log stops, and the new
// segment starts without them. The indexes are about to be deleted, and the producers are lost
// only if a crash comes before the next snapshot.
func (l *Log) replaceActiveLocked() error {
	end := l.end.Load()
	if l.Stopped() == nil {
		_, err := l.rollLocked(end)
		if !vfs.Passing(err) || vfs.SyncFailed(err) {
			return err
		}
		_ = l.failed("roll", err)
	}
	// Until it is deleted, the old segment must be whole and durable before its successor.
	if err := l.last().Seal(end); err != nil {
		return err
	}
	if err := l.syncDirLocked(); err != nil {
		return err
	}
	l.publishLocked(append(slices.Clone(l.list()), l.newSegmentLocked(end)))
	return nil
}

// persistEndLocked durably creates the active segment, even if empty: its name records the log end
// offset.
func (l *Log) persistEndLocked() error {
	active := l.last()
	if active.Created() && !active.LogNameUnsynced() {
		return nil
	}
	if err := active.Create(); err != nil {
		return err
	}
	if err := l.syncDirLocked(); err != nil {
		return err
	}
	active.NamesSynced(active.Names())
	return nil
}

// maintainIndexesLocked rebuilds damaged indexes and spills those of an idle log.
func (l *Log) maintainIndexesLocked() error {
	for _, s := range l.list() {
		if !s.Suspect() {
			continue
		}
		if err := l.replaceRebuiltLocked(s); err != nil {
			return err
		}
	}
	if l.busy {
		l.busy = false
		return nil
	}
	for _, s := range l.list() {
		if err := s.Idle(); err != nil {
			return err
		}
	}
	return nil
}

// replaceRebuiltLocked rebuilds the indexes of s and publishes the result in its place.
func (l *Log) replaceRebuiltLocked(s *segment.Segment) error {
	rebuilt, err := l.rebuiltLocked(s)
	if err != nil {
		return err
	}
	segments := slices.Clone(l.list())
	segments[slices.Index(segments, s)] = rebuilt
	l.publishLocked(segments)
	if at := slices.Index(l.rolled, s); at >= 0 {
		l.rolled = slices.Clone(l.rolled)
		l.rolled[at] = rebuilt
	}
	s.Close()
	return nil
}
