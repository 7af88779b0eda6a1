package segment

// Some consumers crash on an empty batch that follows another one, or on an empty control batch. Both are
// called empty runs here. A fetch must read every batch header to leave them out, so the segment tracks
// where it may have any, and other fetches read nothing.

import (
	"sync/atomic"

	"sluice/protocol/record"
)

// emptyRuns is a range of positions outside which a segment has no empty run. It is empty if from >= to.
type emptyRuns struct {
	// The writer widens the range before readers can reach a batch, and readers raise from.
	from, to atomic.Int64
	// recordsEnd is the end of the last batch with records that the writer has seen, or 0.
	recordsEnd int64
}

// reset makes the range the first size bytes of the segment.
func (r *emptyRuns) reset(size int64) {
	r.from.Store(0)
	r.to.Store(size)
	r.recordsEnd = 0
}

// note takes the batch in [position, end).
func (r *emptyRuns) note(b record.Batch, position, end int64) {
	if b.Count() > 0 {
		r.recordsEnd = end
		return
	}
	if position == r.recordsEnd && !b.IsControl() {
		return
	}
	from, to := r.from.Load(), r.to.Load()
	if from >= to || position < from {
		r.from.Store(position)
	}
	r.to.Store(max(to, end))
}

// MayHaveEmptyRuns reports whether the positions [from, to) may have an empty control batch, or an empty
// batch after another one. It reads nothing. It is true for a loaded segment until NoteNoEmptyRuns.
func (s *Segment) MayHaveEmptyRuns(from, to int64) bool {
	return max(from, s.emptyRuns.from.Load()) < min(to, s.emptyRuns.to.Load())
}

// NoteNoEmptyRuns tells the segment that the caller has found no such batch in [from, to). It has no
// effect while there may be one before from.
func (s *Segment) NoteNoEmptyRuns(from, to int64) {
	if known := s.emptyRuns.from.Load(); from <= known && known < to {
		s.emptyRuns.from.CompareAndSwap(known, to) // otherwise the writer may have found a new one
	}
}
