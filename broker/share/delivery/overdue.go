package delivery

import (
	"cmp"
	"slices"
)

// maxOverdue limits the deliveries that are remembered for a member that never answers. It is the
// highest value of share.partition.max.record.locks, so it covers any one fetch.
const maxOverdue = 10_000

// An expiredLock is a delivery whose lock has timed out.
type expiredLock struct {
	offset    int64
	expiredMs int64
}

func byOffset(a, b expiredLock) int { return cmp.Compare(a.offset, b.offset) }

// overdue holds the expired locks that their members have yet to answer.
type overdue struct {
	// byMember is ordered by offset, then by age, and no list is empty. An offset repeats if the member
	// has fetched its own expired record again, and so will run it twice.
	byMember map[string][]expiredLock
	capacity int64 // the sum over byMember; set keeps it in step
}

func (o *overdue) set(member string, locks []expiredLock) {
	o.capacity -= int64(cap(o.byMember[member]))
	if len(locks) == 0 {
		delete(o.byMember, member)
		return
	}
	if o.byMember == nil {
		o.byMember = map[string][]expiredLock{}
	}
	o.byMember[member] = locks
	o.capacity += int64(cap(locks))
}

// newest returns the unanswered lock of a record that expired last, and its member.
func (o *overdue) newest(offset int64) (member string, newest expiredLock, found bool) {
	for m, locks := range o.byMember {
		next, _ := slices.BinarySearchFunc(locks, expiredLock{offset: offset + 1}, byOffset)
		if next > 0 && locks[next-1].offset == offset && (!found || locks[next-1].expiredMs > newest.expiredMs) {
			member, newest, found = m, locks[next-1], true
		}
	}
	return member, newest, found
}

// remove forgets a lock that newest has returned.
func (o *overdue) remove(member string, lock expiredLock) {
	locks := o.byMember[member]
	next, _ := slices.BinarySearchFunc(locks, expiredLock{offset: lock.offset + 1}, byOffset)
	o.set(member, slices.Delete(locks, next-1, next))
}

// settle forgets the locks that a member has answered, and those below the start offset.
func (o *overdue) settle(member string, answers []lateAnswer, startOffset int64) {
	answered := map[expiredLock]bool{}
	for _, a := range answers {
		answered[a.expiredLock] = a.ackType != Renew // the verdict is still to come
	}
	o.set(member, slices.DeleteFunc(o.byMember[member], func(l expiredLock) bool { return answered[l] || l.offset < startOffset }))
}

// noteOverdue remembers the locks that time out by nowMs. A lease has its Claim instead.
func (w *Window) noteOverdue(nowMs int64) {
	added := map[string][]expiredLock{}
	for _, s := range w.where(func(t *summary) bool { return t.locked > 0 && t.expiresMs <= nowMs }) {
		if s.state != acquired || s.leased || s.expiresMs > nowMs {
			continue
		}
		for offset := s.First; offset <= s.Last; offset++ {
			added[s.holder] = append(added[s.holder], expiredLock{offset, s.expiresMs})
		}
	}
	for member, locks := range added {
		locks = slices.Concat(w.overdue.byMember[member], locks)
		slices.SortStableFunc(locks, byOffset)
		w.overdue.set(member, slices.Clone(locks[max(0, len(locks)-maxOverdue):]))
	}
}
