package partlog

import (
	"errors"
	"os"
	"slices"

	"sluice/storage/segment"
)

// Retain deletes the segments below the high watermark that breach retention by time, size or log
// start offset, and returns their number. The log start offset may advance. It also removes files
// deleted FileDeleteDelayMs ago, rebuilds indexes that readers found damaged, and frees the buffers
// of a log idle since the last call.
func (l *Log) Retain(nowMs, highWatermark int64) (int, error) {
	l.flushing.Lock()
	l.mu.Lock()
	deleted, rolled, err := l.retain(nowMs, highWatermark)
	l.mu.Unlock()
	l.flushing.Unlock()
	if err != nil || !rolled {
		return deleted, err
	}
	return deleted, l.flushRolled()
}

func (l *Log) retain(nowMs, highWatermark int64) (deleted int, rolled bool, err error) {
	if err := l.writable(); err != nil {
		return 0, false, err
	}
	l.at(nowMs)
	c := l.config.Load()
	conditions := []func(*Config) deletable{l.belowStart, l.beyondSize, l.beyondTime}
	if !c.Delete {
		conditions = conditions[:1]
	}
	for _, condition := range conditions {
		n, r, err := l.deleteOldest(highWatermark, condition(c))
		deleted, rolled = deleted+n, rolled || r
		if err != nil {
			return deleted, rolled, l.failed("delete old segments", err)
		}
	}
	if err := l.removePending(false); err != nil {
		return deleted, rolled, l.failed("remove deleted segments", err)
	}
	if err := l.maintainIndexes(); err != nil {
		return deleted, rolled, l.failed("write indexes", err)
	}
	return deleted, rolled, nil
}

// deletable reports whether a segment may be deleted, given the next one's base offset.
type deletable func(s *segment.Segment, next int64) (bool, error)

func none(*segment.Segment, int64) (bool, error) { return false, nil }

// belowStart selects inactive segments entirely below the log start offset.
func (l *Log) belowStart(*Config) deletable {
	start, active := l.start.Load(), l.last()
	return func(s *segment.Segment, next int64) (bool, error) { return s != active && next <= start, nil }
}

// beyondSize selects segments while at least RetentionBytes would remain.
func (l *Log) beyondSize(c *Config) deletable {
	surplus := l.SizeBytes() - c.RetentionBytes
	if c.RetentionBytes < 0 || surplus < 0 {
		return none
	}
	return func(s *segment.Segment, _ int64) (bool, error) {
		if surplus < s.Size() {
			return false, nil
		}
		surplus -= s.Size()
		return true, nil
	}
}

// beyondTime selects segments whose newest record is older than RetentionMs.
func (l *Log) beyondTime(c *Config) deletable {
	if c.RetentionMs < 0 {
		return none
	}
	return func(s *segment.Segment, next int64) (bool, error) {
		if s.Size() == 0 {
			return true, nil // emptied by compaction
		}
		newest, err := s.LargestTimestamp()
		return l.nowMs-newest+l.AgedMs(next-1) > c.RetentionMs, err
	}
}

// deleteOldest deletes the oldest segments while they are below the high watermark and meet the
// condition. It rolls the active segment first if that is one of them.
func (l *Log) deleteOldest(highWatermark int64, condition deletable) (deleted int, rolled bool, err error) {
	segments := l.list()
	for deleted < len(segments) {
		s := segments[deleted]
		next := l.end.Load()
		if deleted+1 < len(segments) {
			next = segments[deleted+1].BaseOffset()
		} else if s.Size() == 0 {
			break
		}
		if highWatermark < next {
			break
		}
		if ok, err := condition(s, next); err != nil || !ok {
			if err != nil {
				return 0, false, err
			}
			break
		}
		deleted++
	}
	if deleted == 0 {
		return 0, false, nil
	}
	if deleted == len(segments) {
		if rolled, err = l.roll(l.end.Load()); err != nil {
			return 0, rolled, err
		}
		segments = l.list()
	}
	if deleted == len(segments)-1 {
		// Only the active segment will record the log end offset, so it must be durable.
		if err := l.persistEnd(); err != nil {
			return 0, rolled, err
		}
	}
	l.advanceStart(segments[deleted].BaseOffset())
	l.publish(slices.Clone(segments[deleted:]))
	for i, s := range segments[:deleted] {
		if l.renamed {
			// Make each deletion durable before the next, so that a crash leaves no gap.
			if err := l.syncDir(); err != nil {
				return i, rolled, err
			}
		}
		if err := l.discard(s); err != nil {
			return i, rolled, err
		}
	}
	return deleted, rolled, nil
}

// persistEnd durably creates the active segment, even if empty: its name records the log end offset.
func (l *Log) persistEnd() error {
	active := l.last()
	if active.Created() && !active.LogNameUnsynced() {
		return nil
	}
	if err := active.Create(); err != nil {
		return err
	}
	if err := l.syncDir(); err != nil {
		return err
	}
	active.NamesSynced(active.Names())
	return nil
}

// removePending removes the deleted files whose delay has passed, or all of them.
func (l *Log) removePending(all bool) error {
	for len(l.removals) > 0 && (all || l.removals[0].atMs <= l.nowMs) {
		if l.renamed {
			// Otherwise a crash could leave indexes without their log file, which Open takes for a loss.
			if err := l.syncDir(); err != nil {
				return err
			}
		}
		d := l.removals[0]
		l.removals[0] = pendingRemoval{}
		l.removals = l.removals[1:]
		if d.segment != nil {
			if err := d.segment.Remove(); err != nil {
				return err
			}
		} else if err := l.fs.Remove(d.path); err != nil && !errors.Is(err, os.ErrNotExist) {
			return err
		}
	}
	if len(l.removals) == 0 {
		l.removals = nil
	}
	return nil
}

// maintainIndexes rebuilds damaged indexes and spills those of an idle log.
func (l *Log) maintainIndexes() error {
	for _, s := range l.list() {
		if !s.Suspect() {
			continue
		}
		if err := l.replaceRebuilt(s); err != nil {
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

// replaceRebuilt rebuilds the indexes of s and publishes the result in its place.
func (l *Log) replaceRebuilt(s *segment.Segment) error {
	rebuilt, err := l.rebuilt(s)
	if err != nil {
		return err
	}
	segments := slices.Clone(l.list())
	segments[slices.Index(segments, s)] = rebuilt
	l.publish(segments)
	if at := slices.Index(l.rolled, s); at >= 0 {
		l.rolled = slices.Clone(l.rolled)
		l.rolled[at] = rebuilt
	}
	s.Close()
	return nil
}
