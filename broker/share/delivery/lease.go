package delivery

import "math"

// A lease is a lock whose holder has no session. The holder proves it with a Claim, possibly after
// the lock has timed out or the leader has changed.

// Claim names one delivery of a record.
type Claim struct {
	Offset     int64
	Deliveries int16 // including the claimed one
	Holder     string
}

// Standing is how a Claim relates to its record's present state.
type Standing int8

// The standings.
const (
	Held      Standing = iota // the claimant has the lock
	Forgotten                 // the delivery was lost with an earlier leader, and the record is free
	Lapsed                    // the lock has ended, and nobody has received the record since
	Ended                     // somebody else has received the record since
	Over                      // the record is finished, and has no dead letter
	GivenUp                   // the record has a dead letter, will get one, or may have one from an earlier leader
	Unknown                   // until the queue has scanned the record and saved its last change
)

// Standing judges a claim.
func (q *Queue) Standing(c Claim) Standing {
	w := q.window
	s := w.at(c.Offset)
	switch finished := w.Finished(c.Offset); {
	case finished && w.givenUp.holds(c.Offset), !finished && s.state == archiving:
		return GivenUp
	case finished:
		return Over
	case s.state == acquired && s.holder == c.Holder:
		return Held
	case c.Offset >= q.next, s.unsaved != 0, q.barrier > w.saved:
		return Unknown
	}
	only := Range{c.Offset, c.Offset}
	for e := range q.within(only) {
		if s.state == acquired || s.deliveries > c.Deliveries {
			return Ended
		}
		if s.deliveries == c.Deliveries {
			return Lapsed
		}
		// Anybody can make up a claim, so it must not break key order or overfill the saved state.
		room := q.room(maxDeliveryRanges)
		fitted := room.fit(only)
		if e.earlier != 0 || fitted.Len() == 0 {
			return Unknown
		}
		return Forgotten
	}
	return Over // filtered out
}

// Finish accepts a record, whoever holds it. The claim must be Held, Forgotten, Lapsed or Ended.
func (q *Queue) Finish(c Claim) {
	only := Range{c.Offset, c.Offset}
	q.setBusy(only)
	q.window.edit(only, func(s *span) {
		s.deliveries = max(s.deliveries, 1)
		q.window.move(s, acknowledged)
	})
	q.window.tidy()
}

// Hold locks a record until a time on the Window's clock, and returns its delivery count. The claim
// must be Held, Forgotten, Lapsed or Ended. Only a forgotten delivery has yet to be counted.
func (q *Queue) Hold(c Claim, untilMs int64) (deliveries int16) {
	q.setBusy(Range{c.Offset, c.Offset})
	deliveries = q.window.at(c.Offset).deliveries
	if q.window.at(c.Offset).state == available && deliveries < c.Deliveries {
		deliveries = min(deliveries+1, math.MaxInt16-1)
	}
	q.window.hold(Claim{c.Offset, deliveries, c.Holder}, untilMs)
	q.window.tidy()
	return deliveries
}

func (w *Window) hold(c Claim, untilMs int64) {
	w.end = max(w.end, c.Offset+1)
	w.edit(Range{c.Offset, c.Offset}, func(s *span) {
		s.state = acquired
		s.deliveries = c.Deliveries
		s.cohort = max(s.cohort, 1)
		s.holder = c.Holder
		s.leased = true
		s.expireAt(untilMs)
	})
}

// SavedLease is a lock that an earlier leader has saved.
type SavedLease struct {
	Claim
	UntilMs int64 // on the Window's clock; it may have passed
}

// RestoreLeases locks the records whose saved deliveries have no saved outcome. Call it before Watch.
func (w *Window) RestoreLeases(leases []SavedLease) {
	for _, l := range leases {
		s := w.at(l.Offset)
		if l.Offset >= w.StartOffset() && l.Offset < never && s.state == available && s.deliveries < l.Deliveries {
			w.hold(l.Claim, l.UntilMs)
		}
	}
	w.tidy()
}

// RequireSave returns a new revision, for something that the caller saves along with Changes.
func (w *Window) RequireSave() Revision {
	w.revision++
	return w.revision
}

// Finished reports whether a record will never be delivered again.
func (w *Window) Finished(offset int64) bool {
	return offset < w.StartOffset() || w.at(offset).finished()
}

// Delivery returns a record's delivery count, and the holder of its lock or "".
func (w *Window) Delivery(offset int64) (deliveries int16, holder string) {
	s := w.at(offset)
	if s.state != acquired {
		return s.deliveries, ""
	}
	return s.deliveries, s.holder
}

// Ready returns the number of records that are due and unblocked.
func (q *Queue) Ready() int64 { return q.counts[fresh] + q.counts[retry] }
