// Package compact implements Kafka's log compaction: it keeps the latest record of each key, at its
// original offset. plan.go selects the range, index.go finds the latest records, and rewrite.go
// copies them segment by segment. A compaction rewrites the log once: if its keys do not fit the
// offset map, spill.go finds the latest records through a temporary file.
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
	IndexedBytes   int64 // of segments that were read to find the latest records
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
//  1. Find the latest record of each key in the dirty range.
//  2. Group the segments by the size limits.
//  3. Rewrite each group as one segment and swap it in.
//
// It returns the exclusive end of the clean range: the first uncleanable offset, or less if the keys
// fit neither the map nor the disk, or the range that counted as clean is not. Errors include
// *Uncleanable, *partlog.Fault, those of Pace and Replicas.Swap, and partlog.ErrChanged after a
// concurrent truncation or deletion. Groups swapped before an error stay compacted, and with ErrNoSpace
// the clean range includes them.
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
	logBytes := t.Candidate.CleanBytes + t.Candidate.CleanableBytes
	file := &spillFile{cleaning: run, rewriteBytes: min(logBytes, 2*int64(t.SegmentBytes)), pace: c.Pace}
	cleanedTo, err = c.clean(run, file, t)
	if err := errors.Join(err, file.remove()); err != nil {
		return cleanedTo, c.stats, err
	}
	c.filter.Shrink(maxKeptBytes)
	return cleanedTo, c.stats, nil
}

func (c *Cleaner) clean(run *partlog.Cleaning, file *spillFile, t Task) (cleanedTo int64, err error) {
	latest, end, err := c.index(run, file, t)
	if errors.Is(err, errNoRoom) {
		if err := file.remove(); err != nil {
			return 0, err
		}
		latest, end, err = c.index(run, nil, t)
	}
	if err != nil {
		return 0, err
	}
	segments := remaining(run, end)
	w := &rewriter{cleaner: c, task: t, run: run, latest: latest, indexedTo: end, txns: newTransactions()}
	if err := w.reclaim(0); err != nil {
		return 0, err
	}
	for _, g := range groups(describe(segments), t.Candidate.FirstUncleanableOffset, limits{w.mergedBytes(), int64(t.IndexBytes)}) {
		err := w.rewrite(segments[g.from:g.to], baseAfter(segments, g.to-1, t.Candidate.FirstUncleanableOffset))
		if dirty, ok := errors.AsType[*neverCompacted](err); ok {
			return dirty.offset, nil
		}
		if errors.Is(err, ErrNoSpace) {
			return max(segments[g.from].BaseOffset(), t.Candidate.FirstDirtyOffset), err
		}
		if err != nil {
			return 0, err
		}
	}
	return end, nil
}

// remaining lists the segments that begin before an offset, without those that retention has deleted
// since the compaction began. Indexing a large log can take longer than the interval between two
// such deletions, so a compaction that gave up at each of them would never finish.
func remaining(run *partlog.Cleaning, before int64) []*segment.Segment {
	segments := run.Segments(before)
	for len(segments) > 0 && segments[0].Deleted() && !run.Changed() {
		segments = segments[1:]
	}
	return segments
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
