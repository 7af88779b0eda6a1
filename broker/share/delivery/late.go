package delivery

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/protocol/kafkaerr"
)

// An answer is late if the member's lock has timed out before it. Clients answer a whole poll at
// once, so a backlog makes even short jobs late. Kafka refuses such answers, and the work is done
// again. A queue takes a late acceptance, and the first row that fits the record gives its effect:
//
//	finished or dying                     none
//	acquired                              its holder keeps it, but no retry follows
//	ordered, with an unanswered delivery  that delivery's member gets its lock back, and no retry follows
//	available                             it is finished
//
// Other late answers have no effect on the record, because the timeout has already failed their delivery.

// ErrLate means that an answer came after its lock had timed out, and has not finished its record.
var ErrLate = kafkaerr.New(kerr.InvalidRecordState, "The lock of a job expired before its acknowledgement.")

// Acknowledge is Window.Acknowledge, but also takes late answers. After ErrLate, the other answers
// have been applied, or one failed job would have all the jobs of its poll run again.
func (q *Queue) Acknowledge(nowMs int64, rules Rules, member string, acks []Ack) (Tally, error) {
	w := q.window
	if len(w.overdue.byMember[member]) == 0 {
		return w.Acknowledge(nowMs, rules, member, acks)
	}
	timely, late := w.separateLate(member, acks)
	tally, err := w.Acknowledge(nowMs, rules, member, timely)
	if err != nil {
		return tally, err
	}
	w.overdue.settle(member, late, w.StartOffset()) // first, so that acceptLate sees only other deliveries
	for _, a := range late {
		finished := false
		if a.ackType == Accept {
			finished = q.acceptLate(nowMs, rules, a.expiredLock)
		}
		if finished {
			tally[Accept]++
		} else {
			err = ErrLate
		}
	}
	return tally, err
}

type lateAnswer struct {
	expiredLock
	ackType int8
}

// separateLate takes the late answers out of acks. An answer does not name its delivery, so one for
// a record that the member has acquired again is timely, and any other is for the oldest lock.
func (w *Window) separateLate(member string, acks []Ack) (timely []Ack, late []lateAnswer) {
	locks := w.overdue.byMember[member]
	keep := func(r Range, ackType int8) {
		if r.First <= r.Last {
			timely = append(timely, Ack{r, []int8{ackType}})
		}
	}
	for _, a := range acks {
		for r, ackType := range a.runs {
			for ; len(locks) > 0 && locks[0].offset <= r.Last; locks = locks[1:] {
				offset := locks[0].offset
				if offset < max(r.First, w.StartOffset()) || w.at(offset).holder == member {
					continue
				}
				keep(Range{r.First, offset - 1}, ackType)
				late = append(late, lateAnswer{locks[0], ackType})
				r.First = offset + 1
			}
			keep(r, ackType)
		}
	}
	return timely, late
}

// acceptLate takes an acceptance for an expired lock, and reports whether the record is now finished
// without a dead letter. A success promises that, and the mark on an unfinished record is lost with
// the leader.
//
// An ordered record may be in another worker's poll too. If it were finished, its key's next record
// could run before that worker reaches it. That worker's lock is therefore prolonged by as long as the
// accepting worker took. With a longer wait, a worker that hangs would block the key.
func (q *Queue) acceptLate(nowMs int64, rules Rules, lock expiredLock) (finished bool) {
	w, offset := q.window, lock.offset
	var graceMs int64
	if q.isOrdered(offset) {
		graceMs = min(nowMs-lock.expiredMs+rules.LockMs, rules.patienceMs())
	}
	member, other, unanswered := w.overdue.newest(offset)
	switch s := w.at(offset); {
	case w.Finished(offset), s.state == archiving:
		return !w.givenUp.holds(offset)
	case s.acceptedLate: // further acceptances must not prolong the wait
	case s.leased: // its holder has chosen when it ends
		q.awaitAnswer(offset, s.holder, s.expiresMs)
	case s.state == acquired:
		q.awaitAnswer(offset, s.holder, s.expiresMs+graceMs)
	case unanswered && other.expiredMs+graceMs > nowMs:
		w.overdue.remove(member, other) // its answer is timely again
		q.awaitAnswer(offset, member, other.expiredMs+graceMs)
	default:
		q.Finish(Claim{Offset: offset})
		return true
	}
	return false
}

// awaitAnswer gives a member the last lock of a record whose work is done.
func (q *Queue) awaitAnswer(offset int64, member string, untilMs int64) {
	only := Range{offset, offset}
	q.setBusy(only)
	q.window.edit(only, func(s *span) {
		s.state = acquired
		s.holder = member
		s.expiresMs = untilMs
		s.acceptedLate = true
	})
	q.window.tidy()
}

// isOrdered reports whether a record may have a key whose later records wait for it.
func (q *Queue) isOrdered(offset int64) bool {
	for s := range q.within(Range{offset, offset}) {
		return s.key != 0
	}
	return q.Policy.KeyOrder // a rebuilt queue has not scanned the record yet
}
