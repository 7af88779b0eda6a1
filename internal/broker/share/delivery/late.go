package delivery

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/internal/contract/kafkaerr"
)

// An answer is late if the member's lock has timed out before it. Clients answer a whole poll at
// once, so a backlog makes even short jobs late. Kafka refuses such answers, and the work is done
// again. A queue takes a late acceptance, with an effect that depends on the record's state:
//
//	available          it is finished
//	acquired           its holder keeps it, and so its key stays blocked, but no retry follows
//	finished or dying  none
//
// Other late answers have no effect, because the timeout has already failed their delivery.

// ErrLate means that an answer came after its lock had timed out, and has not finished its record.
var ErrLate = kafkaerr.New(kerr.InvalidRecordState, "The lock of a job expired before its acknowledgement.")

// maxOverdue limits the offsets that are remembered for a member that never answers. It is the
// highest value of share.partition.max.record.locks, so it covers any one fetch.
const maxOverdue = 10_000

// overdue holds the records whose locks have timed out, and that their members have yet to answer.
type overdue struct {
	byMember map[string][]int64 // ascending, distinct and never empty
	capacity int64              // the sum over byMember; set keeps it in step
}

func (o *overdue) set(member string, offsets []int64) {
	o.capacity -= int64(cap(o.byMember[member]))
	if len(offsets) == 0 {
		delete(o.byMember, member)
		return
	}
	if o.byMember == nil {
		o.byMember = map[string][]int64{}
	}
	o.byMember[member] = offsets
	o.capacity += int64(cap(offsets))
}

// noteOverdue remembers the members whose locks time out by nowMs. A lease has its Claim instead.
func (w *Window) noteOverdue(nowMs int64) {
	added := map[string][]int64{}
	for _, s := range w.where(func(t *summary) bool { return t.locked > 0 && t.expiresMs <= nowMs }) {
		if s.state != acquired || s.leased || s.expiresMs > nowMs {
			continue
		}
		for offset := s.First; offset <= s.Last; offset++ {
			added[s.holder] = append(added[s.holder], offset)
		}
	}
	for member, offsets := range added {
		offsets = slices.Concat(w.overdue.byMember[member], offsets)
		slices.Sort(offsets)
		offsets = slices.Compact(offsets)
		w.overdue.set(member, slices.Clone(offsets[max(0, len(offsets)-maxOverdue):]))
	}
}

// Acknowledge is Window.Acknowledge, but also takes late answers. After ErrLate, the other answers
// have been applied, or one failed job would have all the jobs of its poll run again.
func (q *Queue) Acknowledge(nowMs int64, rules Rules, member string, acks []Ack) (Tally, error) {
	w := q.window
	offsets := w.overdue.byMember[member]
	if len(offsets) == 0 {
		return w.Acknowledge(nowMs, rules, member, acks)
	}
	timely, late := w.separateLate(member, acks)
	tally, err := w.Acknowledge(nowMs, rules, member, timely)
	if err != nil {
		return tally, err
	}
	answered := map[int64]bool{}
	for _, a := range late {
		answered[a.offset] = a.ackType != Renew // the verdict is still to come
		finished := false
		if a.ackType == Accept {
			finished = q.acceptLate(a.offset)
		}
		if finished {
			tally[Accept]++
		} else {
			err = ErrLate
		}
	}
	w.overdue.set(member, slices.DeleteFunc(offsets, func(offset int64) bool { return answered[offset] || offset < w.StartOffset() }))
	return tally, err
}

type lateAnswer struct {
	offset  int64
	ackType int8
}

// separateLate takes the late answers out of acks. An answer does not name its delivery, so one for
// a record that the member has acquired again is timely.
func (w *Window) separateLate(member string, acks []Ack) (timely []Ack, late []lateAnswer) {
	offsets := w.overdue.byMember[member]
	keep := func(r Range, ackType int8) {
		if r.First <= r.Last {
			timely = append(timely, Ack{r, []int8{ackType}})
		}
	}
	for _, a := range acks {
		for r, ackType := range a.runs {
			for ; len(offsets) > 0 && offsets[0] <= r.Last; offsets = offsets[1:] {
				offset := offsets[0]
				if offset < max(r.First, w.StartOffset()) || w.at(offset).holder == member {
					continue
				}
				keep(Range{r.First, offset - 1}, ackType)
				late = append(late, lateAnswer{offset, ackType})
				r.First = offset + 1
			}
			keep(r, ackType)
		}
	}
	return timely, late
}

// acceptLate takes a late acceptance, and reports whether the record is now finished without a dead
// letter. A success promises that, and the mark on an acquired record is lost with the leader.
func (q *Queue) acceptLate(offset int64) (finished bool) {
	w := q.window
	switch state := w.at(offset).state; {
	case w.Finished(offset), state == archiving:
		return !w.givenUp.holds(offset)
	case state == acquired:
		w.edit(Range{offset, offset}, func(s *span) { s.acceptedLate = true })
		w.tidy()
		return false
	default:
		q.Finish(Claim{Offset: offset})
		return true
	}
}
