package partlog

import (
	"errors"
	"io"
	"io/fs"
	"math"
	"path"
	"slices"
	"strings"

	"sluice/protocol/record"
	"sluice/storage/batchscan"
	"sluice/storage/segment"
	"sluice/storage/vfs"
)

// Open records losses before another goroutine can reach the log, and so takes no lock for it. It
// notes each loss before the repair that would erase its evidence.

// Losses returns the records that Open found missing for a reason that neither a crash nor
// compaction explains. Open repairs the evidence, so a later Open does not report them again.
func (l *Log) Losses() []Gap { return l.losses }

// DisplacedEnd returns the gap before the last batch if, without that gap, the log would end
// exactly at a checkpointed offset. The batch's base offset is then damaged, which neither its
// checksum nor a later batch can show. Read errors are left to readers and the scrubber.
func (l *Log) DisplacedEnd(checkpointed int64) *Gap {
	s, end := l.last(), l.end.Load()
	if checkpointed <= s.BaseOffset() || checkpointed >= end {
		return nil
	}
	last, found, err := s.Find(checkpointed - 1)
	if err != nil || !found || last.NextOffset != end {
		return nil
	}
	from := last.BaseOffset - (end - checkpointed)
	previous, found, err := s.Find(from - 1)
	if last.Position == 0 {
		previous.NextOffset = s.BaseOffset()
	}
	if err != nil || !found || previous.NextOffset != from {
		return nil
	}
	return &Gap{File: l.logPath(s.BaseOffset()), From: from, To: last.BaseOffset}
}

func (l *Log) logPath(base int64) string {
	return path.Join(l.dir, segment.FileName(base, segment.LogSuffix))
}

func (l *Log) noteLoss(base, from, to int64) {
	from = max(from, l.start.Load())
	if from < to {
		l.losses = append(l.losses, Gap{File: l.logPath(base), From: from, To: to})
	}
}

// noteVanished records the closed segments whose log file is gone although their indexes are
// not. bases are the remaining segments; a missing end shows in the caller's checkpoints.
func (l *Log) noteVanished(vanished, bases []int64) {
	for _, base := range vanished {
		if i, _ := slices.BinarySearch(bases, base); i < len(bases) {
			l.noteLoss(base, base, bases[i])
		}
	}
}

// beingDeleted reports whether an interrupted deletion explains a segment's missing log file.
// The leftovers of a finished compaction, which include the offset index, do not.
func beingDeleted(names []fs.DirEntry, base int64) bool {
	return slices.ContainsFunc(names, func(e fs.DirEntry) bool {
		suffix, ok := strings.CutPrefix(e.Name(), segment.FileName(base, segment.LogSuffix))
		if !ok || !strings.HasSuffix(suffix, segment.DeletedSuffix) {
			return false
		}
		index := segment.FileName(base, segment.OffsetSuffix+suffix)
		return suffix == segment.DeletedSuffix || !slices.ContainsFunc(names, func(e fs.DirEntry) bool { return e.Name() == index })
	})
}

// noteShort records a closed segment that has lost its end. A compacted segment may also end
// before next, and Kafka may have compacted it since the manifest was written, so a loss takes two
// signs.
func (l *Log) noteShort(s *segment.Segment, a audit, m manifest, next int64) {
	shrunk := m.segments[s.BaseOffset()].logBytes > s.Size()
	indexed := a.indexedLargest
	indexedPastEnd := indexed.TimestampMs >= 0 && indexed.Offset >= a.NextOffset && indexed.Offset < next
	cutInBatch := shrunk && a.Incomplete
	cutBetweenBatches := a.UnreadBytes == 0 && indexedPastEnd && (shrunk || indexed.TimestampMs > a.Largest.TimestampMs)
	if cutInBatch || cutBetweenBatches {
		l.noteLoss(s.BaseOffset(), a.NextOffset, next)
	}
}

// noteDivergedSegments checks each segment whose size differs from the manifest. If its batches
// contradict the verified leader epochs, it is a copy from before a truncation. The loss begins at
// the first such batch: a refetch from the segment's end would keep uncommitted records.
func (l *Log) noteDivergedSegments(m manifest) error {
	for _, s := range l.list() {
		if e, listed := m.segments[s.BaseOffset()]; !listed || e.logBytes == s.Size() {
			continue
		}
		from, to := int64(math.MaxInt64), int64(0)
		err := s.Visit(max(s.BaseOffset(), l.start.Load()), func(b record.Batch) (bool, error) {
			if want := l.epochs.ForOffset(b.LastOffset()); want >= 0 && b.LeaderEpoch() >= 0 && b.LeaderEpoch() != want {
				from = min(from, b.BaseOffset())
				to = b.NextOffset()
			}
			return true, nil
		})
		if err != nil && !errors.As(err, new(*record.Corrupt)) {
			return err
		}
		l.noteLoss(s.BaseOffset(), from, to)
	}
	return nil
}

// noteDivergedEnd records a loss if the last batch is older than the verified leader epochs say.
// The segment is then a copy from before a truncation: it has the right offsets but holds records
// that were never committed.
func (l *Log) noteDivergedEnd() error {
	s := l.last()
	err := s.Visit(l.end.Load()-1, func(b record.Batch) (bool, error) {
		for _, e := range l.epochs.Entries() {
			if b.LeaderEpoch() >= 0 && e.Epoch > b.LeaderEpoch() {
				l.noteLoss(s.BaseOffset(), e.StartOffset, b.NextOffset())
				break
			}
		}
		return false, nil
	})
	if errors.As(err, new(*record.Corrupt)) {
		return nil // left to readers and the scrubber
	}
	return err
}

// keepTail runs before recovery truncates s at position. Unless the tail is only a partial batch,
// it copies it to the directory r.KeptIn. Valid batches after damage that no crash explains are a
// loss. following are the segments after s.
func (l *Log) keepTail(r *Recovery, s *segment.Segment, f vfs.File, position, size int64, following []*segment.Segment) error {
	from := s.NextOffset()
	tail, err := new(batchscan.Scanner).Tail(f, position, size, from)
	if err != nil || tail.Partial() {
		return err
	}
	switch {
	case tail.Torn:
	case len(following) > 0:
		l.noteLoss(s.BaseOffset(), from, following[len(following)-1].BaseOffset())
	case tail.NextHeader >= 0:
		to := from
		_, err := segment.ScanValid(f, tail.NextHeader, size, from, func(b record.Batch, _ segment.Location) error {
			to = b.NextOffset()
			return nil
		})
		if err != nil {
			return err
		}
		l.noteLoss(s.BaseOffset(), from, to)
	}
	return l.keep(r, from, io.NewSectionReader(f, position, size-position))
}

// keep copies bytes that recovery is about to remove to the directory r.KeptIn.
func (l *Log) keep(r *Recovery, base int64, removed io.Reader) error {
	if err := l.makeKeepDir(r); err != nil || r.KeptIn == "" {
		return err
	}
	return l.writeKept(r.KeptIn, base, removed)
}

// dropSegments removes the segments after the point where recovery has truncated the log, and
// moves their log files to the directory r.KeptIn.
func (l *Log) dropSegments(r *Recovery, segments []*segment.Segment) error {
	if err := l.makeKeepDir(r); err != nil {
		return err
	}
	if r.KeptIn != "" { // before the discard, which deletes whatever files are left
		if err := l.moveOutLocked(segments, r.KeptIn); err != nil {
			return err
		}
	}
	return l.discardFromEndLocked(segments)
}

// makeKeepDir sets r.KeptIn and creates it durably, so that a crash cannot lose the files moved
// there. It leaves r.KeptIn empty if the log keeps nothing.
func (l *Log) makeKeepDir(r *Recovery) error {
	if l.keepDir == nil || r.KeptIn != "" {
		return nil
	}
	r.KeptIn = l.keepDir()
	if err := l.fs.MkdirAll(r.KeptIn, 0o755); err != nil {
		return err
	}
	return l.fs.SyncDir(path.Dir(r.KeptIn))
}
