package compact

import (
	"math"
)

// Policy holds a topic's compaction configs.
type Policy struct {
	MinCleanableRatio float64 // min.cleanable.dirty.ratio
	MinLagMs          int64   // min.compaction.lag.ms: a segment with a younger record is not touched
	MaxLagMs          int64   // max.compaction.lag.ms: an older dirty segment forces compaction; MaxInt64 = never
	DeleteRetentionMs int64   // delete.retention.ms: how long tombstones and markers survive compaction
}

// State is a snapshot of a log for Assess.
type State struct {
	LogStartOffset   int64
	LogEndOffset     int64
	LastStableOffset int64 // by the high watermark
	CleanedTo        int64 // exclusive end of the clean range, from cleaner-offset-checkpoint; -1 if absent
	Segments         []Segment
	ActiveBaseOffset int64 // of the segment that follows them
}

// Segment summarizes an inactive segment.
type Segment struct {
	BaseOffset       int64
	Bytes            int64
	OffsetIndexBytes int64
	TimeIndexBytes   int64
	// FirstTimestampMs is the first batch's maximum timestamp in Unix milliseconds, negative if it
	// has none. LargestTimestampMs is the segment's. They are called only if a lag is configured.
	FirstTimestampMs   func() (int64, error)
	LargestTimestampMs func() (int64, error)
}

// Candidate describes a log's cleanable range.
type Candidate struct {
	FirstDirtyOffset       int64
	FirstUncleanableOffset int64 // the base offset of a segment
	CleanBytes             int64 // of the segments that begin before the first dirty offset
	CleanableBytes         int64 // of the segments between the two
	OverdueMs              int64 // by how much max.compaction.lag.ms has passed; 0 if it has not
	Reset                  bool  // the checkpoint is out of range; the caller must reset it to the log start offset
}

// Ratio is the dirty fraction of the log's cleanable part, from 0 to 1.
func (c Candidate) Ratio() float64 {
	if c.CleanBytes+c.CleanableBytes == 0 {
		return 0
	}
	return float64(c.CleanableBytes) / float64(c.CleanBytes+c.CleanableBytes)
}

// Due reports whether the log is to be compacted now.
func (c Candidate) Due(p Policy) bool {
	return c.CleanableBytes > 0 && (c.OverdueMs > 0 || c.Ratio() > p.MinCleanableRatio)
}

// Assess computes a log's cleanable range.
func Assess(s State, p Policy, nowMs int64) (Candidate, error) {
	c := Candidate{FirstDirtyOffset: s.CleanedTo}
	if s.CleanedTo < s.LogStartOffset || s.CleanedTo > s.LogEndOffset {
		c.FirstDirtyOffset, c.Reset = s.LogStartOffset, s.CleanedTo >= 0
	}
	limit := min(s.LastStableOffset, s.ActiveBaseOffset)
	var dirty []Segment
	if c.FirstDirtyOffset < s.ActiveBaseOffset {
		dirty = s.Segments[floor(s.Segments, c.FirstDirtyOffset):]
	}
	if p.MinLagMs > 0 {
		for i := range dirty {
			newest, err := dirty[i].LargestTimestampMs()
			if err != nil {
				return Candidate{}, err
			}
			if newest > nowMs-p.MinLagMs {
				limit = min(limit, dirty[i].BaseOffset)
				break
			}
		}
	}
	limit = max(limit, c.FirstDirtyOffset)
	// A segment is compacted as a whole or not at all.
	c.FirstUncleanableOffset = s.ActiveBaseOffset
	if limit < s.ActiveBaseOffset && len(s.Segments) > 0 {
		c.FirstUncleanableOffset = s.Segments[floor(s.Segments, limit)].BaseOffset
	}
	for i, segment := range s.Segments {
		// As in Kafka, a segment that contains the first dirty offset counts as both clean and cleanable.
		if segment.BaseOffset < c.FirstDirtyOffset {
			c.CleanBytes += segment.Bytes
		}
		if s.next(i) > c.FirstDirtyOffset && segment.BaseOffset < c.FirstUncleanableOffset {
			c.CleanableBytes += segment.Bytes
		}
	}
	var err error
	c.OverdueMs, err = overdue(dirty, p, nowMs)
	return c, err
}

// overdue returns how far the oldest dirty segment is past max.compaction.lag.ms.
func overdue(dirty []Segment, p Policy, nowMs int64) (int64, error) {
	if p.MaxLagMs == math.MaxInt64 {
		return 0, nil
	}
	limit, overdue := nowMs-max(p.MaxLagMs, 0), int64(0)
	for i := range dirty {
		first, err := dirty[i].FirstTimestampMs()
		if err != nil {
			return 0, err
		}
		if first > 0 {
			overdue = max(overdue, limit-first)
		}
	}
	return overdue, nil
}

// next is where the segment after the i-th begins.
func (s *State) next(i int) int64 {
	if i+1 < len(s.Segments) {
		return s.Segments[i+1].BaseOffset
	}
	return s.ActiveBaseOffset
}

// floor is the index of the last segment that begins at or before an offset; 0 if there is none.
func floor(segments []Segment, offset int64) int {
	i := len(segments) - 1
	for ; i > 0 && segments[i].BaseOffset > offset; i-- {
	}
	return max(i, 0)
}

// group is a run of segments that are merged into one.
type group struct{ from, to int } // indices, to exclusive

// limits bound a segment.
type limits struct {
	segmentBytes int64 // segment.bytes
	indexBytes   int64 // segment.index.bytes
}

// groups merges adjacent segments while they fit the limits. next is the base offset after the last
// segment.
func groups(segments []Segment, next int64, l limits) []group {
	var all []group
	for i := 0; i < len(segments); {
		g := group{i, i + 1}
		bytes, offsetIndex, timeIndex := segments[i].Bytes, segments[i].OffsetIndexBytes, segments[i].TimeIndexBytes
		for ; g.to < len(segments); g.to++ {
			s := &segments[g.to]
			bytes, offsetIndex, timeIndex = bytes+s.Bytes, offsetIndex+s.OffsetIndexBytes, timeIndex+s.TimeIndexBytes
			last := next - 1
			if g.to+1 < len(segments) {
				last = segments[g.to+1].BaseOffset - 1
			}
			// Relative offsets have 32 bits. Like Kafka, check the last possible offset, not the
			// last present.
			if bytes > l.segmentBytes || offsetIndex > l.indexBytes || timeIndex > l.indexBytes || s.Bytes > 0 && last-segments[i].BaseOffset > math.MaxInt32 {
				break
			}
		}
		all = append(all, g)
		i = g.to
	}
	return all
}
