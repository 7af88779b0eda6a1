package delivery

// A follower is a record that is delivered together with the earlier ones of its key, to a holder who
// works through them in order. The key then stays with that holder: its first record is blocked until
// no follower is busy, even if its own lock has ended.

// maxFollowers limits the followers of one record. Records leave a key's chain but never enter it
// in the middle, so every busy follower is this close to the first record.
const maxFollowers = 9

// AcquireInOrder is Acquire for the oldest deliverable record and its followers. The grants ascend.
func (q *Queue) AcquireInOrder(lockNowMs int64, rules Rules, d Demand) []Grant {
	w := q.window
	limit := min(d.MaxRecords, rules.Window-w.total.locked, 1+maxFollowers)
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
		if s.phase != blocked || !current.acquirable() || fitted.Len() == 0 {
			break
		}
		q.set(s, busy)
		followers.grants = append(followers.grants, Grant{only, current.nextCount()})
	}
	return append(grants, w.lock(lockNowMs, &followers)...)
}

// awaitsFollower reports whether the first entry of a key has a busy follower.
func (x *entries) awaitsFollower(s slot) bool {
	for n := 0; x.followed && n < maxFollowers && s.later != 0; n++ {
		s = x.slot(s.offset + s.later)
		if s.phase == busy {
			return true
		}
	}
	return false
}

// placeFirst places the first entry of a key again, after a change of the entry at an offset.
func (x *entries) placeFirst(nowMs, offset int64) {
	if !x.followed {
		return
	}
	s := x.slot(offset)
	for n := 0; n < maxFollowers && s.earlier != 0; n++ {
		s = x.slot(s.offset - s.earlier)
	}
	if s.earlier == 0 && (s.phase == blocked || s.phase == fresh || s.phase == retry) {
		x.place(nowMs, s)
	}
}
