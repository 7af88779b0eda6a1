package partlog

import (
	"errors"
	"io/fs"
	"math"
	"path"
	"slices"
	"strings"

	"sluice/protocol/record"
	"sluice/storage/epoch"
	"sluice/storage/segment"
	"sluice/storage/vfs"
)

// Gap is a range of offsets, From inclusive and To exclusive, that a log should hold and does not.
type Gap struct {
	File     string // the segment that is missing or too short
	From, To int64
}

// MissingHead returns the offsets before the first segment in dir that both the checkpointed log
// start offset and the leader epoch checkpoint still cover, or nil. After an unclean stop on a full
// disk, both can lag behind retention. Call it before Open, which removes the traces of retention.
// Segments that a tiered log has recorded as offloaded are not missing.
func MissingHead(fsys vfs.FS, dir string, logStartOffset int64) *Gap {
	// A log usually starts with a segment, which is cheaper to look up than to list.
	if _, err := fsys.Stat(path.Join(dir, segment.FileName(max(logStartOffset, 0), segment.LogSuffix))); err == nil {
		return nil
	}
	entries, err := fsys.ReadDir(dir)
	if err != nil {
		return nil // Open reports it
	}
	offloadedTo := int64(0)
	if slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return e.Name() == TieredFile }) {
		offloadedTo, _ = OffloadedTo(fsys, dir)
		logStartOffset = max(logStartOffset, offloadedTo)
	}
	for _, entry := range entries { // sorted by offset
		base, suffix, ok := segment.ParseFileName(entry.Name())
		if !ok || !strings.HasPrefix(suffix, segment.LogSuffix) {
			continue
		}
		if strings.HasSuffix(suffix, segment.DeletedSuffix) && (base < offloadedTo || isEmpty(entry)) {
			continue // it does not explain the absence of a later one
		}
		if base <= logStartOffset || suffix != segment.LogSuffix {
			return nil // complete, or interrupted in a deletion or compaction
		}
		epochs, err := epoch.Open(fsys, dir)
		if err != nil || len(epochs.Entries()) == 0 {
			return nil
		}
		return gapBetween(dir, max(logStartOffset, epochs.Entries()[0].StartOffset), base)
	}
	return nil
}

func isEmpty(entry fs.DirEntry) bool {
	info, err := entry.Info()
	return err == nil && info.Size() == 0
}

// Gaps returns the gaps between two segments that end after offset, in ascending order. It reads
// the last batch headers of each closed segment. Compaction also leaves gaps, so the caller passes
// an offset past the compacted range. A segment with unreadable headers is left to the scrubber.
func (l *Log) Gaps(offset int64) ([]Gap, error) {
	var gaps []Gap
	segments := l.list()
	for i, s := range segments[:len(segments)-1] {
		next := segments[i+1].BaseOffset()
		if next <= max(offset, l.start.Load()) {
			continue
		}
		end, err := endBefore(s, next)
		if errors.As(err, new(*record.Corrupt)) {
			continue
		}
		if err != nil {
			return nil, &Fault{Op: "read", Path: l.dir, Err: err}
		}
		if gap := gapBetween(l.dir, end, next); gap != nil {
			gaps = append(gaps, *gap)
		}
	}
	return gaps, nil
}

// GapEnd returns the offset at which the batches continue after a gap that begins at from. That is from
// itself if no batch follows, or if the log cannot be read there.
func (l *Log) GapEnd(from int64) int64 {
	segments := l.list()
	for _, s := range segments[max(floor(segments, from), 0):] {
		if at, found, err := s.Find(from); found || err != nil {
			return max(from, at.BaseOffset)
		}
	}
	return from
}

// endBefore returns the offset after the last batch of s, or next if s reaches it.
func endBefore(s *segment.Segment, next int64) (int64, error) {
	if _, reaches, err := s.Find(next - 1); reaches || err != nil {
		return next, err
	}
	end := s.BaseOffset()
	err := s.Visit(end, func(header record.Batch) (bool, error) {
		end = header.NextOffset()
		return true, nil
	})
	return end, err
}

// gapBetween returns nil for an empty range, and for one so wide that maybeRollLocked leaves it on
// purpose.
func gapBetween(dir string, from, to int64) *Gap {
	if from >= to || to-from > math.MaxInt32 {
		return nil
	}
	return &Gap{File: path.Join(dir, segment.FileName(from, segment.LogSuffix)), From: from, To: to}
}

// ActiveFile returns the path of the active segment's log file, which need not exist yet.
func (l *Log) ActiveFile() string { return l.logPath(l.last().BaseOffset()) }
