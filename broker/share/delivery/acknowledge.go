package delivery

import (
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/protocol/kafkaerr"
)

// The acknowledgement types of the protocol.
const (
	Gap int8 = iota // the offset holds no record for the application
	Accept
	Release
	Reject
	Renew
)

// Ack acknowledges a run of offsets.
type Ack struct {
	Range
	Types []int8 // one for all offsets, or one for each
}

// runs yields the longest runs of one type.
func (a Ack) runs(yield func(Range, int8) bool) {
	first := a.First
	for i, t := range a.Types[1:] {
		if t != a.Types[i] {
			if !yield(Range{first, a.First + int64(i)}, a.Types[i]) {
				return
			}
			first = a.First + int64(i) + 1
		}
	}
	yield(Range{first, a.Last}, a.Types[len(a.Types)-1])
}

// WellFormed reports whether acks are ascending and have valid types. As in Kafka, one may start
// on the last offset of the one before; Acknowledge then refuses it.
func WellFormed(acks []Ack, mayRenew bool) bool {
	invalid := func(t int8) bool { return t < Gap || t > Renew || t == Renew && !mayRenew }
	previous := int64(-1)
	for _, a := range acks {
		n := int64(len(a.Types))
		if a.First < previous || a.Last < a.First || n != 1 && n != a.Len() || slices.ContainsFunc(a.Types, invalid) {
			return false
		}
		previous = a.Last
	}
	return true
}

// Tally counts records by acknowledgement type.
type Tally [Renew + 1]int64

// Acknowledge applies all of a member's well-formed acks, or none. It ignores offsets below the
// start offset.
func (w *Window) Acknowledge(nowMs int64, rules Rules, member string, acks []Ack) (tally Tally, err error) {
	for i, a := range acks {
		if a.Last < w.StartOffset() {
			continue
		}
		if err := w.checkHeld(rules, member, a); err != nil {
			return tally, err
		}
		if i > 0 && acks[i-1].Last >= max(a.First, w.StartOffset()) {
			return tally, errNotAcquired
		}
	}
	for _, a := range acks {
		for r, t := range a.runs {
			r.First = max(r.First, w.StartOffset())
			tally[t] += max(0, r.Len())
			w.edit(r, func(s *span) { w.apply(nowMs, rules, s, t) })
		}
	}
	w.tidy()
	return tally, nil
}

var errNotAcquired = kafkaerr.New(kerr.InvalidRecordState, "The offset cannot be acknowledged. The offset is not acquired.")

func (w *Window) checkHeld(rules Rules, member string, a Ack) error {
	switch {
	case w.end <= w.StartOffset():
		return kafkaerr.New(kerr.InvalidRecordState, "Batch record not found. The request batch offsets are not found in the cache.")
	case a.First >= w.end:
		return kafkaerr.New(kerr.InvalidRequest, "Batch record not found. The first offset in request is past acquired records.")
	case a.Last >= w.end:
		return kafkaerr.New(kerr.InvalidRequest, "Batch record not found. The last offset in request is past acquired records.")
	}
	for _, s := range w.overlapping(a.Range) {
		if s.state != acquired {
			return errNotAcquired
		}
		if s.holder != member {
			return kafkaerr.New(kerr.InvalidRecordState, "Member is not the owner of offset")
		}
	}
	if !rules.Renew && slices.Contains(a.Types, Renew) {
		return kafkaerr.New(kerr.InvalidRecordState, "Renewing acquisition locks is not enabled for the group.")
	}
	return nil
}

func (w *Window) apply(nowMs int64, rules Rules, s *span, ackType int8) {
	switch ackType {
	case Gap:
		w.move(s, archived)
	case Accept:
		w.move(s, acknowledged)
	case Release:
		w.fail(rules, s, Exhausted)
	case Reject:
		w.fail(rules, s, Rejected)
	case Renew:
		s.expireAt(nowMs + rules.LockMs)
	}
}

// fail ends an unsuccessful delivery. Exhausted applies only at the delivery limit.
func (w *Window) fail(rules Rules, s *span, cause Cause) {
	switch {
	case cause == Exhausted && s.acceptedLate:
		w.move(s, acknowledged)
	case cause == Exhausted && s.deliveries < rules.DeliveryLimit:
		w.move(s, available)
	case cause == Exhausted && s.leased && rules.DeadLetters:
		w.move(s, available) // and spent: a dead letter now could overtake an earlier record of its key
	case rules.DeadLetters:
		w.move(s, archiving)
		s.cause = cause
	default:
		w.move(s, archived)
	}
}

// Holds reports whether a member has a lock.
func (w *Window) Holds(member string) bool {
	for _, s := range w.where(func(t *summary) bool { return t.locked > 0 }) {
		if s.holder == member {
			return true
		}
	}
	return false
}

// ReleaseAll releases a member's records. Their deliveries count, or a record that crashes its
// consumer would never reach the delivery limit.
func (w *Window) ReleaseAll(rules Rules, member string) {
	w.release(rules, math.MaxInt64, func(s *span) bool { return s.holder == member })
	w.overdue.set(member, nil)
}

// Expire releases the records whose locks have timed out, and returns their number.
func (w *Window) Expire(nowMs int64, rules Rules) int64 {
	if w.watched {
		w.noteOverdue(nowMs)
	}
	w.beginOvertime(nowMs)
	return w.release(rules, nowMs, func(s *span) bool { return s.expiresMs <= nowMs })
}

// release fails the matching locks, none of which expires after byMs.
func (w *Window) release(rules Rules, byMs int64, matches func(*span) bool) (released int64) {
	for p, s := range w.where(func(t *summary) bool { return t.locked > 0 && t.expiresMs <= byMs }) {
		if s.state == acquired && matches(s) {
			w.fail(rules, s, Exhausted)
			p.dirty = true
			released += s.Len()
		}
	}
	w.tidy()
	return released
}

// Deadline returns when Expire is next due, or false if there is no lock.
func (w *Window) Deadline() (atMs int64, ok bool) { return w.total.expiresMs, w.total.locked > 0 }
