package delivery

import (
	"math"

	"sluice/protocol/logrecord"
)

// Revision numbers the changes that must be saved.
type Revision uint64

// Restore rebuilds a window from its saved state. Records that were locked are available again.
func Restore(rules Rules, saved logrecord.ShareState) *Window {
	w := New(max(saved.StartOffset, 0))
	w.provisional = false
	w.restoredStart = saved.StartOffset
	if rules.DeadLetters {
		w.givenUp = w.givenUp.with(Range{0, saved.StartOffset - 1})
	}
	for _, b := range saved.Batches {
		r := Range{b.First, b.Last}.clip(Range{0, math.MaxInt64 - 1})
		restored := status{state: state(b.State), deliveries: min(max(b.Deliveries, 0), maxCount)}
		switch restored.state {
		case acknowledged, archived:
		case archiving:
			restored.cause = likelyCause(rules, b.Deliveries)
		default:
			restored.state = available
			if restored.deliveries > 0 {
				restored.cohort = r.Len()
			}
		}
		if restored.state == archiving || restored.state == archived && rules.DeadLetters {
			w.givenUp = w.givenUp.with(r)
		}
		w.edit(r, func(s *span) { s.status = restored })
		w.end = max(w.end, r.Last+1)
	}
	w.tidy()
	return w
}

// Inherited reports whether an earlier leader has finished a record, and left no trace of how.
func (w *Window) Inherited(offset int64) bool { return offset < w.restoredStart }

// Unsaved returns the latest revision, and whether it has yet to be saved.
func (w *Window) Unsaved() (Revision, bool) { return w.revision, w.revision > w.saved }

// Changes returns the write that saves the latest revision. The caller adds the epochs.
func (w *Window) Changes() logrecord.ShareState {
	_, finished := w.Counts()
	write := logrecord.ShareState{StartOffset: w.StartOffset(), Completed: int32(min(finished, math.MaxInt32))}
	for _, s := range w.where(hasUnsaved) {
		if s.unsaved != 0 {
			saved := s.state
			if saved == acquired { // a late acceptance has restored a lock before its timeout was saved
				saved = available
			}
			write.Batches = append(write.Batches, logrecord.ShareBatch{First: s.First, Last: s.Last, State: int8(saved), Deliveries: s.deliveries})
		}
	}
	// Kafka cannot move its start offset from a gap across more finished records than its window
	// holds, and would stall after a hand-over. This batch fills the gaps and overrides nothing.
	if n, first := len(write.Batches), max(w.covered, w.StartOffset()); w.watched && n > 0 && first < write.Batches[n-1].First {
		write.Batches = append(write.Batches, logrecord.ShareBatch{First: first, Last: write.Batches[n-1].First - 1, State: int8(available)})
	}
	return write
}

// Saved records that the changes up to a revision are durable.
func (w *Window) Saved(r Revision) {
	w.saved = max(w.saved, r)
	for p, s := range w.where(hasUnsaved) {
		if s.unsaved != 0 && s.unsaved <= r {
			s.unsaved = 0
			p.dirty = true
			w.covered = max(w.covered, s.Last+1)
		}
	}
	w.tidy()
}

func hasUnsaved(t *summary) bool { return t.unsaved > 0 }

// Cause is why a record was given up.
type Cause int8

// The causes of a dead letter.
const (
	Exhausted Cause = iota // it reached the delivery limit
	Rejected               // by a consumer
	Expired                // its TTL passed
)

// likelyCause guesses the cause, which is not saved.
func likelyCause(rules Rules, deliveries int16) Cause {
	switch {
	case deliveries == 0:
		return Expired
	case deliveries < rules.DeliveryLimit:
		return Rejected
	}
	return Exhausted
}

// Dead is a run of records that wait for their dead letters.
type Dead struct {
	Range
	Deliveries int16
	Cause      Cause
}

// DeadLetters returns the first maxRecords records whose dead letters are due.
func (w *Window) DeadLetters(maxRecords int64) (due []Dead) {
	for _, s := range w.where(func(t *summary) bool { return t.archiving > 0 && maxRecords > 0 }) {
		if s.state == archiving && s.unsaved == 0 {
			n := min(s.Len(), maxRecords)
			due = append(due, Dead{Range{s.First, s.First + n - 1}, s.deliveries, s.cause})
			maxRecords -= n
		}
	}
	return due
}

// Archive finishes records that DeadLetters returned.
func (w *Window) Archive(done []Dead) {
	for _, d := range done {
		w.edit(d.Range, func(s *span) { w.move(s, archived) })
	}
	w.tidy()
}
