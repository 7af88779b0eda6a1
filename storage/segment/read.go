package segment

import (
	"errors"
	"math"

	"sluice/protocol/record"
	"sluice/storage/vfs"
)

// AcquireLog returns the log file and keeps it open until ReleaseLog.
func (s *Segment) AcquireLog() (vfs.File, error) { return s.log.acquire() }

// ReleaseLog releases the file from AcquireLog.
func (s *Segment) ReleaseLog() { s.log.release() }

// Find locates the first batch that ends after offset. ok is false if there is none.
func (s *Segment) Find(offset int64) (at Location, ok bool, err error) {
	if err := s.CheckOffsets(offset, offset); err != nil {
		return Location{}, false, err
	}
	if r := s.recent.Load(); r != nil {
		if at, ok := r.find(offset); ok {
			return at, true, nil
		}
	}
	size := s.size.Load()
	at, end, ok, err := s.scanTo(offset)
	if err == nil && !ok && end < size {
		// Without an error, the reader would skip the rest of the segment.
		err = &record.Corrupt{Reason: FileName(s.baseOffset, LogSuffix) + ": incomplete batch", Position: int(end)}
	}
	return at, ok, err
}

// FindEnd returns the position after the last batch entirely below offset. The caller reads only up
// to enough, so the search may stop at any position from there on.
func (s *Segment) FindEnd(offset, enough int64) (position int64, err error) {
	if r := s.recent.Load(); r != nil {
		if position, ok := r.end(offset); ok {
			return position, nil
		}
	}
	if offset-s.baseOffset <= 0 {
		return 0, nil
	}
	e, found, err := s.offsets.lookup(offset - 1 - s.baseOffset)
	if err != nil {
		return 0, err
	}
	if found && e.position >= enough {
		// A wrong entry would let the caller read past the high watermark or last stable offset.
		if ok, err := s.confirmOffsetEntry(e); ok || err != nil {
			return e.position, err // it starts with a batch that ends before offset
		}
	}
	_, end, _, err := s.scanTo(offset)
	return end, err
}

// scanTo uses the index and a scan to find the first batch that ends after offset, and the end
// position of the batches before it.
func (s *Segment) scanTo(offset int64) (at Location, end int64, ok bool, err error) {
	from, size := s.intactRun(offset, s.size.Load()) // load the size first, to exclude later appends
	if size <= from {
		return Location{}, size, false, nil
	}
	start, err := s.indexed(offset)
	if err != nil {
		return Location{}, 0, false, err
	}
	f, err := s.log.acquire()
	if err != nil {
		return Location{}, 0, false, err
	}
	defer s.log.release()
	sc := newScanner(f, max(start.position, from), size)
	defer sc.free()
	next := s.baseOffset
	if start.position > from {
		_, first, err := sc.next()
		if err != nil && !notBatch(err) {
			return Location{}, 0, false, err
		}
		if err != nil || first.NextOffset != s.baseOffset+start.relative+1 {
			// The index does not match the log: scan from the start and flag it for rebuilding.
			s.suspect.Store(true)
			sc.position = from
		} else if first.NextOffset > offset {
			return first, first.Position, true, nil
		} else {
			next = first.NextOffset
		}
	}
	for {
		_, at, err := sc.next()
		if errors.Is(err, errEnd) {
			return Location{}, sc.position, false, nil
		}
		if err != nil {
			return Location{}, 0, false, err
		}
		if at.BaseOffset < next {
			return Location{}, 0, false, &record.Corrupt{Reason: FileName(s.baseOffset, LogSuffix) + ": base offset out of sequence", Position: int(at.Position)}
		}
		if at.NextOffset > offset {
			return at, at.Position, true, nil
		}
		next = at.NextOffset
	}
}

// notBatch reports whether a scanner's error means that a position holds no complete batch.
func notBatch(err error) bool {
	var bad *record.Corrupt
	return errors.Is(err, errEnd) || errors.As(err, &bad)
}

// indexed is the last entry of the offset index at or below offset; its position is 0 if there is none.
func (s *Segment) indexed(offset int64) (offsetEntry, error) {
	e, _, err := s.offsets.lookup(offset - s.baseOffset)
	if err != nil {
		return offsetEntry{}, err
	}
	if e.position < 0 || e.position >= s.size.Load() {
		s.suspect.Store(true)
		return offsetEntry{}, nil
	}
	return e, nil
}

// UpperBound returns an exclusive offset bound for the batches before position. ok is false if the
// index ends earlier or is wrong.
func (s *Segment) UpperBound(position int64) (offset int64, ok bool, err error) {
	e, found, err := s.offsets.atOrAfter(position)
	if !found {
		return 0, false, err
	}
	// A bound that is too low would hide aborted transactions from the consumer.
	ok, err = s.confirmOffsetEntry(e)
	return s.baseOffset + e.relative, ok, err
}

// Found is a record found by its timestamp.
type Found struct {
	TimestampMs int64
	Offset      int64
	LeaderEpoch record.LeaderEpoch // of its batch
}

// FindTimestamp finds the first record at or after startOffset whose timestamp is timestampMs or later.
func (s *Segment) FindTimestamp(timestampMs, startOffset int64) (found Found, ok bool, err error) {
	// Start at an earlier timestamp. Among batches with equal timestamps, the log cannot confirm
	// that an entry points to the first.
	e, indexed, err := s.times.lookup(max(timestampMs, 0) - 1)
	if indexed {
		indexed, err = s.confirmTimeEntry(e)
	}
	if err != nil {
		return Found{}, false, err
	}
	if !indexed {
		e = timeEntry{}
	}
	return s.firstSince(timestampMs, startOffset, max(startOffset, s.baseOffset+e.relative))
}

// FindMaxTimestamp finds the first record that has the segment's largest timestamp.
func (s *Segment) FindMaxTimestamp() (found Found, ok bool, err error) {
	t, err := s.MaxTimestamp()
	if err != nil || t.TimestampMs < 0 {
		return Found{}, false, err
	}
	return s.firstSince(t.TimestampMs, s.baseOffset, t.Offset)
}

// MaxTimestampFrom returns the largest timestamp of the records at or after startOffset, or
// record.NoTimestamp. It scans them if the segment's largest may belong to an earlier record, or to
// one that compaction has removed.
func (s *Segment) MaxTimestampFrom(startOffset int64) (int64, error) {
	whole, err := s.MaxTimestamp()
	if err != nil || whole.TimestampMs < 0 {
		return whole.TimestampMs, err
	}
	if first, ok, err := s.FindMaxTimestamp(); err != nil || ok && first.Offset >= startOffset {
		return whole.TimestampMs, err
	}
	largest := record.NoTimestamp
	err = s.eachFrom(startOffset, func(b record.Batch, at Location, load func() (record.Batch, error)) (bool, error) {
		if b.Count() == 0 {
			return true, nil
		}
		var err error
		if at.BaseOffset < startOffset && startOffset < at.NextOffset { // the header is not enough
			b, err = load()
			if err != nil {
				return false, err
			}
		}
		timestampMs, err := b.MaxTimestampIn(startOffset, math.MaxInt64)
		largest = max(largest, timestampMs)
		return true, err
	})
	return largest, err
}

// firstSince is FindTimestamp starting at the batch that contains batchOffset.
func (s *Segment) firstSince(timestampMs, startOffset, batchOffset int64) (found Found, ok bool, err error) {
	err = s.eachFrom(batchOffset, func(header record.Batch, at Location, load func() (record.Batch, error)) (bool, error) {
		if header.MaxTimestamp() < timestampMs || at.NextOffset <= startOffset {
			return true, nil
		}
		b, err := load()
		if err != nil {
			return false, err
		}
		var r record.Record
		r, ok, err = b.FirstSince(timestampMs, startOffset)
		if ok {
			found = Found{r.TimestampMs, r.Offset, header.LeaderEpoch()}
		}
		return !ok, err
	})
	if err == nil && ok {
		err = s.CheckOffsets(batchOffset, found.Offset)
	} else if err == nil {
		err = s.CheckOffsets(batchOffset, math.MaxInt64)
	}
	return found, ok, err
}

// eachFrom calls f for each batch from the index entry at or before offset, until f returns false.
// load reads the whole batch.
func (s *Segment) eachFrom(offset int64, f func(header record.Batch, at Location, load func() (record.Batch, error)) (bool, error)) error {
	size := s.size.Load()
	if size == 0 {
		return nil
	}
	start, err := s.indexed(offset)
	if err != nil {
		return err
	}
	file, err := s.log.acquire()
	if err != nil {
		return err
	}
	defer s.log.release()
	sc := newScanner(file, start.position, size)
	defer sc.free()
	for {
		header, at, err := sc.next()
		if start.position > 0 && (notBatch(err) || err == nil && at.NextOffset != s.baseOffset+start.relative+1) {
			s.suspect.Store(true)
			sc.position, start = 0, offsetEntry{}
			continue
		}
		start = offsetEntry{} // only the first batch is compared
		if errors.Is(err, errEnd) {
			return nil
		}
		if err != nil {
			return err
		}
		more, err := f(header, at, func() (record.Batch, error) {
			b := make(record.Batch, at.Bytes) // bounded by the file size
			return b, vfs.ReadFull(file, b, at.Position)
		})
		if !more || err != nil {
			return err
		}
	}
}
