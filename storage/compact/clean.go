// Package compact implements Kafka's log compaction: it keeps the latest record of each key, at its
// original offset. plan.go selects the range and clean.go rewrites it segment by segment.
//
// A Cleaner belongs to one goroutine and runs concurrently with the log's readers and writer. It
// never rewrites the active segment.
package compact

import (
	"errors"
	"fmt"
	"math"
	"os"

	"sluice/protocol/record"
	"sluice/storage/partlog"
	"sluice/storage/segment"
	"sluice/storage/vfs"
)

// Cleaner compacts one log at a time. Its memory is kept from log to log; Release frees it.
type Cleaner struct {
	// Pace is called with the bytes read or about to be written, and blocks to throttle. An error
	// aborts the compaction.
	Pace func(bytes int) error
	// BufferBytes is the read size and the approximate write size. The buffer grows for a larger
	// batch.
	BufferBytes int

	filter  record.Filter
	in, out []byte
	stats   Stats
}

// Task is one log to be compacted.
type Task struct {
	Log                *partlog.Log
	Candidate          Candidate
	HighWatermark      int64
	NowMs              int64 // ms since 1970; delete horizons count from here
	DeleteRetentionMs  int64
	SegmentBytes       int     // segment.bytes: limits merged segments
	IndexBytes         int     // segment.index.bytes, likewise
	IndexIntervalBytes int     // index.interval.bytes
	MapBytes           int64   // memory for the offset map, at most
	LoadFactor         float64 // maximum load of the offset map, below 1
	// Replicas may be nil. Tombstones and markers then expire by time alone.
	Replicas Replicas
}

// Replicas keeps a compaction from removing, unnoticed, a tombstone or marker that another replica of
// the log has yet to fetch.
type Replicas interface {
	// KeepFrom returns the offset from which tombstones and markers stay even if they have expired.
	KeepFrom() int64
	// Swap calls swap, which replaces some segments, or returns an error that aborts the compaction.
	// The replacement lacks expired tombstones or markers below removedTo, which is 0 if there are
	// none, and records that were superseded by others below compactedTo.
	Swap(removedTo, compactedTo int64, swap func() error) error
}

// alone is the Replicas of a log that has no others.
type alone struct{}

func (alone) KeepFrom() int64                          { return math.MaxInt64 }
func (alone) Swap(_, _ int64, swap func() error) error { return swap() }

// Stats count what a compaction did.
type Stats struct {
	IndexedBytes   int64 // read to build the offset map
	ReadBytes      int64 // of segments that were rewritten
	WrittenBytes   int64 // of their replacements
	ReadRecords    int64
	KeptRecords    int64
	NoKeyRecords   int64 // dropped because they have no key
	SegmentsBefore int
	SegmentsAfter  int
	MapUtilization float64 // 0 to 1
}

// Uncleanable means that a log's contents prevent compaction. Retrying does not help.
type Uncleanable struct {
	SegmentBaseOffset int64
	Position          int64 // of the batch in the segment's file
	Err               error
}

func (e *Uncleanable) Error() string {
	return fmt.Sprintf("segment %d cannot be compacted, at byte %d: %v", e.SegmentBaseOffset, e.Position, e.Err)
}

// Unwrap gives the cause.
func (e *Uncleanable) Unwrap() error { return e.Err }

// Release frees the memory that is kept between compactions.
func (c *Cleaner) Release() {
	c.filter, c.in, c.out = record.Filter{}, nil, nil
}

// Clean compacts a log:
//
//  1. Map each key in the dirty range to its latest offset, until the map is full.
//  2. Group the segments up to that point by the size limits.
//  3. Rewrite each group as one segment and swap it in.
//
// It returns the exclusive end of the clean range: the first uncleanable offset, or less if the map
// filled up or the range that counted as clean is not. Errors are *Uncleanable, *partlog.Fault, those of
// Pace and Replicas.Swap, and partlog.ErrChanged after a concurrent truncation or deletion. Groups
// swapped before an error stay compacted.
func (c *Cleaner) Clean(t Task) (cleanedTo int64, stats Stats, err error) {
	c.stats = Stats{}
	if t.Candidate.FirstUncleanableOffset < t.Candidate.FirstDirtyOffset {
		return t.Candidate.FirstDirtyOffset, c.stats, nil // no dirty segment is cleanable yet
	}
	if t.Replicas == nil {
		t.Replicas = alone{}
	}
	c.in = resize(c.in, max(c.BufferBytes, minBufferBytes))
	run := t.Log.StartCleaning()
	segments := run.Segments(t.Candidate.FirstUncleanableOffset)
	m, err := c.index(run, segments, t)
	if err != nil {
		return 0, c.stats, err
	}
	cleanedTo = m.last + 1
	c.stats.MapUtilization = m.utilization()
	for len(segments) > 0 && segments[len(segments)-1].BaseOffset() >= cleanedTo {
		segments = segments[:len(segments)-1]
	}
	w := &rewriter{cleaner: c, task: t, run: run, offsets: m, txns: newTransactions()}
	for _, g := range groups(describe(segments), t.Candidate.FirstUncleanableOffset, limits{int64(t.SegmentBytes), int64(t.IndexBytes)}) {
		next := t.Candidate.FirstUncleanableOffset
		if g.to < len(segments) {
			next = segments[g.to].BaseOffset()
		}
		err := w.rewrite(segments[g.from:g.to], next)
		if dirty, ok := errors.AsType[*neverCompacted](err); ok {
			return dirty.offset, c.stats, nil
		}
		if err != nil {
			return 0, c.stats, err
		}
	}
	c.filter.Shrink(maxKeptBytes)
	return cleanedTo, c.stats, nil
}

const (
	minBufferBytes = 4096
	maxKeptBytes   = 1 << 20
)

// StateOf returns a log's state for Assess. cleanedTo is the cleaner checkpoint, or -1.
func StateOf(log *partlog.Log, highWatermark, cleanedTo int64) State {
	segments, active := log.Closed()
	s := State{
		LogStartOffset: log.LogStartOffset(), LogEndOffset: log.LogEndOffset(), LastStableOffset: log.LastStableOffset(highWatermark),
		CleanedTo: cleanedTo, Segments: describe(segments), ActiveBaseOffset: active,
	}
	for i := range s.Segments {
		segment := &s.Segments[i]
		first := notBefore(segment.FirstTimestampMs, log.ArrivedAfterMs(segment.BaseOffset))
		segment.FirstTimestampMs = backdated(first, log.AgedMs(segment.BaseOffset))
		segment.LargestTimestampMs = backdated(segment.LargestTimestampMs, log.AgedMs(s.next(i)-1))
	}
	return s
}

// notBefore raises a timestamp to a time after which its record arrived. Each segment of a
// backfill would otherwise be overdue at once, and cause a compaction of the whole log.
func notBefore(timestamp func() (int64, error), arrivedMs int64) func() (int64, error) {
	return func() (int64, error) {
		ms, err := timestamp()
		return max(ms, arrivedMs), err
	}
}

// backdated applies partlog.Log.Age to a timestamp, if there is one.
func backdated(timestamp func() (int64, error), agedMs int64) func() (int64, error) {
	if agedMs == 0 {
		return timestamp
	}
	return func() (int64, error) {
		ms, err := timestamp()
		return min(ms, max(1, ms-agedMs)), err
	}
}

// describe summarizes inactive segments for planning.
func describe(segments []*segment.Segment) []Segment {
	facts := make([]Segment, len(segments))
	for i, s := range segments {
		offsetBytes, timeBytes := s.IndexBytes()
		facts[i] = Segment{
			BaseOffset: s.BaseOffset(), Bytes: s.Size(), OffsetIndexBytes: offsetBytes, TimeIndexBytes: timeBytes,
			FirstTimestampMs: s.FirstTimestamp, LargestTimestampMs: s.LargestTimestamp,
		}
	}
	return facts
}

// index builds the offset map from the dirty segments.
func (c *Cleaner) index(run *partlog.Cleaning, segments []*segment.Segment, t Task) (*offsetMap, error) {
	start, end := t.Candidate.FirstDirtyOffset, t.Candidate.FirstUncleanableOffset
	wantedSlots, _ := mapSize(t.MapBytes, t.LoadFactor, end-start)
	m := newOffsetMap(mapSize(min(t.MapBytes, makeRoom(int64(wantedSlots)*entryBytes)), t.LoadFactor, end-start))
	first := max(len(segments)-1, 0)
	for first > 0 && segments[first].BaseOffset() > start {
		first--
	}
	txns := newTransactions()
	aborted, err := run.Aborted(start, end)
	if err != nil {
		return nil, failed(run, nil, err)
	}
	txns.add(aborted)
	for i := first; i < len(segments); i++ {
		next := end
		if i+1 < len(segments) {
			next = segments[i+1].BaseOffset()
		}
		full, err := c.indexSegment(run, segments[i], start, m, txns)
		if err != nil {
			return nil, failed(run, segments[i], err)
		}
		if full {
			break
		}
		m.last = next - 1
	}
	return m, nil
}

var errStop = errors.New("stop scanning")

// indexSegment reports whether the map has become full before the end of the segment.
func (c *Cleaner) indexSegment(run *partlog.Cleaning, s *segment.Segment, start int64, m *offsetMap, txns *transactions) (full bool, err error) {
	position := int64(0)
	if s.BaseOffset() < start {
		at, ok, err := s.Find(start)
		if corrupt := (*record.Corrupt)(nil); errors.As(err, &corrupt) {
			return false, &badBatch{int64(corrupt.Position), err}
		}
		if err != nil {
			return false, run.Fault(err)
		}
		if !ok {
			return false, nil
		}
		position = at.Position
	}
	err = c.batches(run, s, position, &c.stats.IndexedBytes, func(b record.Batch) error {
		switch {
		case b.IsControl():
			if _, err := txns.control(b); err != nil {
				return &badBatch{err: err}
			}
		case !txns.records(b):
			m.prefetch(b)
			if err := c.filter.Each(b, func(v record.View) bool {
				if v.Key == nil || v.Offset < start {
					return true
				}
				full = !m.put(v.Key, v.Offset)
				return !full
			}); err != nil {
				return &badBatch{err: err}
			}
			if full {
				return errStop
			}
		}
		if last := b.LastOffset(); last >= start {
			m.last = last
		}
		return nil
	})
	if errors.Is(err, errStop) {
		err = nil
	}
	return full, err
}

// batches calls f for each complete, checksum-verified batch of a segment from a position on. f
// returns a *badBatch for an invalid one.
func (c *Cleaner) batches(run *partlog.Cleaning, s *segment.Segment, position int64, read *int64, f func(record.Batch) error) error {
	size := s.Size()
	if position >= size {
		return nil
	}
	file, err := s.AcquireLog()
	if err != nil {
		return run.Fault(err)
	}
	defer s.ReleaseLog()
	next := s.BaseOffset()
	for position < size {
		chunk := c.in[:min(int64(len(c.in)), size-position)]
		if err := vfs.ReadFull(file, chunk, position); err != nil {
			return run.Fault(err)
		}
		used := 0
		for {
			b, _, err := record.Split(chunk[used:])
			if corrupt, ok := errors.AsType[*record.Corrupt](err); ok && corrupt.Incomplete {
				break
			}
			if err == nil {
				err = validateBatch(b, next, s.BaseOffset())
			}
			if err != nil {
				return &badBatch{position + int64(used), err}
			}
			next = b.NextOffset()
			if err := f(b); err != nil {
				if bad, ok := errors.AsType[*badBatch](err); ok {
					bad.position = position + int64(used)
				}
				return err
			}
			used += len(b)
		}
		if used == 0 {
			if err := c.grow(chunk, size-position); err != nil {
				return &badBatch{position, err}
			}
			continue
		}
		position += int64(used)
		*read += int64(used)
		if err := c.Pace(used); err != nil {
			return err
		}
	}
	return nil
}

// badBatch is an error in the log's contents, as opposed to an I/O error.
type badBatch struct {
	position int64 // in the segment's file
	err      error
}

func (b *badBatch) Error() string { return b.err.Error() }
func (b *badBatch) Unwrap() error { return b.err }

// validateBatch validates a batch before it is rewritten, so that a corrupt one never gets a new checksum.
func validateBatch(b record.Batch, next, segmentBase int64) error {
	switch {
	case b.LastOffsetDelta() < 0 || b.BaseOffset() < next:
		return &record.Corrupt{Reason: "offsets are out of order"}
	case b.LastOffset()-segmentBase > math.MaxInt32:
		return &record.Corrupt{Reason: "offset does not fit the segment"}
	case !b.ValidCRC():
		return &record.Corrupt{Reason: "checksum does not match"}
	}
	return nil
}

// grow enlarges the read buffer for the batch at the start of chunk. left bytes remain in the file.
func (c *Cleaner) grow(chunk []byte, left int64) error {
	if int64(len(chunk)) == left {
		return &record.Corrupt{Reason: "batch is truncated"}
	}
	need := record.SizeOf(chunk)
	if need > left {
		return &record.Corrupt{Reason: "batch extends past the end of the segment"}
	}
	c.in = make([]byte, need)
	return nil
}

// resize returns a buffer of that size, reusing b if it matches.
func resize(b []byte, size int) []byte {
	if len(b) == size {
		return b
	}
	return make([]byte, size)
}

// failed classifies an error as a concurrent change, bad contents, or neither.
func failed(run *partlog.Cleaning, s *segment.Segment, err error) error {
	if run.Changed() || s != nil && s.Deleted() && errors.Is(err, os.ErrNotExist) {
		return partlog.ErrChanged
	}
	var bad *badBatch
	if s != nil && errors.As(err, &bad) {
		return &Uncleanable{SegmentBaseOffset: s.BaseOffset(), Position: bad.position, Err: bad.err}
	}
	return err
}
