package delivery

// A follower is a record that is delivered together with the earlier ones of its key, to a holder who
// works through them in order. As on Amazon SQS, the key's first record is delivered again once its own
// lock has ended, even while a follower is locked. No record overtakes a locked one.

// AcquireInOrder is Acquire for the oldest deliverable record and its followers. The grants ascend.
// The demand must be for a lease, or a follower's dead letter could overtake its predecessor.
func (q *Queue) AcquireInOrder(lockNowMs int64, rules Rules, d Demand) []Grant {
	w := q.window
	limit := min(d.MaxRecords, w.freeLocks(rules))
	d.MaxRecords = min(d.MaxRecords, 1)
	grants := q.Acquire(lockNowMs, rules, d)
	if len(grants) == 0 {
		return nil
	}
	room := q.room(maxDeliveryRanges)
	followers := selection{Demand: d, rules: rules}
	for s := q.slot(grants[0].First); s.later != 0 && int64(1+len(followers.grants)) < limit; {
		s = q.slot(s.offset + s.later)
		only, current := Range{s.offset, s.offset}, w.at(s.offset)
		fitted := room.fit(only)
		if s.phase != blocked || s.atLimit || !current.acquirable() || fitted.Len() == 0 {
			break
		}
		q.set(s, busy)
		followers.grants = append(followers.grants, Grant{only, current.nextCount()})
	}
	return append(grants, w.lock(lockNowMs, &followers)...)
}
