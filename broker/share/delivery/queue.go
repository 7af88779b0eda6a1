package delivery

// The share coordinator stores at most 50,000 ranges per share partition. A queue therefore touches
// an undelivered record only while summary.ranges is below a limit, or within headOffsets of the
// start offset, which guarantees progress. Skips stop first, because deliveries join the ranges
// that they leave. Records that deliveries have overtaken stop last, because finishing them is what
// frees ranges.
const (
	headOffsets        = 2_000
	maxSkipRanges      = 30_000
	maxDeliveryRanges  = 43_000
	maxOvertakenRanges = 45_000
)

// Below plentifulRanges, skips do not wait to save ranges. Kafka would deliver the records of a
// postponed skip after a hand-over.
const plentifulRanges = 1_000

// Queue chooses which of a Window's records to deliver. It is an index over the log and the window
// and has no saved state of its own, so it can be rebuilt at any time.
//
// A record leaves the index, and unblocks its key, only once its end is saved. A new leader can thus
// never deliver a record again after its successor.
//
// Its times are wall-clock times, like record timestamps. The caller must call Advance after every
// change of the Queue or its Window.
type Queue struct {
	Policy *Policy
	window *Window
	entries

	// next is the first offset that has not been scanned. Below it, every unfinished record has an
	// entry, or lies in unwanted or in an entry's unwantedAfter. Only Rewind lowers it.
	next int64
	// unwanted holds the scanned offsets that got no entry, in ascending order. passOver appends to
	// it, and skipUnwanted removes those that it has finished or attached to an entry.
	unwanted []unwantedRun
	// lastPushed is the offset of the newest entry, which may have been removed, or -1.
	lastPushed int64
	// barrier is a revision that must be saved before the queue delivers, expires or skips anything.
	// The queue learns of changes from the journal, which misses those made before Watch and cannot
	// apply those to records without an entry. Such a change may still be lost with the leader, so
	// acting on it could break key order. Watch, NextScan and Index set the barrier; it is never
	// cleared, as the saved revision passes it.
	barrier Revision
	// limit is the delivery count at which a record is spent. Advance takes it from the rules.
	limit int16

	ids dedupIndex
	// recalled means that ids is complete for the record at next, or will be once the scan has read
	// the records in recall. Watch and leapFinished clear it if the policy deduplicates, and Rewind
	// sets it.
	recalled bool
	// recall holds the finished offsets before the last leap that the scan may read for their IDs.
	recall Range
	// knownFromMs is the timestamp before which a recalled record may repeat one that the scan has not read.
	knownFromMs int64
	scannedMs   int64  // the time of the last Index
	events      Events // since the last Advance
}

// Events counts what a queue has done with records other than deliver them.
type Events struct {
	Duplicates, Expired, ForgottenIDs int64
	Lost                              int64 // unfinished, but no longer in the log
}

type unwantedRun struct {
	Range
	after int64 // Queue.lastPushed when it was scanned
}

// Watch returns a new, empty Queue that replaces any earlier one, or nil for a nil policy.
func (w *Window) Watch(policy *Policy) *Queue {
	w.watched = policy != nil
	w.journal = nil
	w.covered = 0
	if policy == nil {
		return nil
	}
	w.pinStart() // a queue counts its records as waiting before it delivers any
	return &Queue{
		Policy: policy, window: w, next: w.StartOffset(), lastPushed: -1, barrier: w.revision, limit: Unlimited,
		recalled: policy.DedupWindowMs == 0, recall: Range{0, -1},
	}
}

// Trim gives up the records below the log start offset, and counts the unfinished ones as lost.
// Every unscanned offset counts, as nothing can tell what it held.
func (q *Queue) Trim(logStartOffset int64) {
	w := q.window
	if logStartOffset <= w.StartOffset() {
		return
	}
	for s := range q.within(Range{w.StartOffset(), logStartOffset - 1}) {
		if !w.at(s.offset).finished() {
			q.events.Lost++
		}
	}
	q.events.Lost += w.unfinished(Range{q.next, logStartOffset - 1})
	w.Truncate(logStartOffset)
}

// Advance applies the window's saved changes and the passage of time. It returns the events since
// the last call.
func (q *Queue) Advance(nowMs int64, rules Rules) (events Events) {
	w := q.window
	before := w.revision
	q.applyLimit(nowMs, rules)
	for len(w.journal) > 0 && w.journal[0].revision <= w.saved {
		c := w.journal[0]
		w.journal = w.journal[1:]
		q.apply(nowMs, c)
	}
	q.compact()
	// The journal comes first, so that a record that was released past its TTL expires in this call.
	q.wake(nowMs)
	if q.barrier <= w.saved {
		// Expiry comes before skipping, because it can remove the fresh records that skips wait for.
		room := q.room(maxSkipRanges)
		q.expire(rules, &room)
		q.skipUnwanted(&room)
		if rules.Receiving {
			q.giveUpSpent(rules)
		}
	}
	if w.revision != before {
		w.tidy()
	}
	events = q.events
	q.events = Events{}
	return events
}

// WakeAt returns when Advance is next due, or false if no record waits for a time.
func (q *Queue) WakeAt() (atMs int64, ok bool) { return q.wakeMs, q.wakeMs != never }

func (q *Queue) apply(nowMs int64, c change) {
	switch c.to {
	case acknowledged, archived:
		for s := range q.within(c.Range) {
			q.remove(nowMs, s)
			q.drop(Range{s.offset + 1, s.offset + int64(s.unwantedAfter)})
		}
	case available:
		// A record without an entry was acquired under other settings, and is unwanted now.
		next := c.First
		for s := range q.within(c.Range) {
			q.drop(Range{next, s.offset - 1})
			next = s.offset + 1
			// After a late acceptance the entry stays busy, or its TTL could make it a dead letter.
			if !q.window.Finished(s.offset) && !q.window.at(s.offset).acceptedLate {
				q.backOff(nowMs, s, c.deliveries, c.leased)
			}
		}
		q.drop(Range{next, min(c.Last, q.next-1)})
	case acquired, archiving: // the entries stay busy
	}
}

// backOff places a record whose last delivery failed at nowMs. The holder of a lease has chosen when the
// record returns, as on Amazon SQS, so it waits no longer.
func (q *Queue) backOff(nowMs int64, s slot, deliveries int16, leased bool) {
	s.delivered = true
	s.atLimit = deliveries >= q.limit
	s.dueMs = nowMs
	if !leased {
		s.dueMs = q.Policy.retryAt(nowMs, deliveries)
	}
	q.place(nowMs, s)
}

// drop finishes available records. It saves them as accepted on their first delivery, so that they
// form one range with their neighbours.
func (q *Queue) drop(r Range) {
	q.window.edit(r, func(s *span) {
		if s.state == available {
			s.deliveries = max(s.deliveries, 1)
			q.window.move(s, acknowledged)
		}
	})
}

// room is how many more ranges an operation may add beyond the head.
type room struct {
	used, limit int64
	// The offsets after the head, and after the records that deliveries have overtaken.
	headEnd, overtakenEnd int64
}

func (q *Queue) room(limit int64) room {
	w := q.window
	return room{used: w.total.ranges, limit: limit, headEnd: w.StartOffset() + headOffsets, overtakenEnd: w.end}
}

// allowed returns the start of r that may be touched record by record.
func (m *room) allowed(r Range) Range {
	end := r.First + max(0, m.limit-m.used)
	end = max(end, m.headEnd, min(m.overtakenEnd, r.First+maxOvertakenRanges-m.used))
	return Range{r.First, min(r.Last, end-1)}
}

// fit is allowed, but charges for the result.
func (m *room) fit(r Range) Range {
	r = m.allowed(r)
	m.used += r.Len() + 1 // it may split a run of untouched records
	return r
}

// run returns up to limit consecutive offsets in the phase of the entry at first.
func (q *Queue) run(first, limit int64) Range {
	r, p := Range{first, first - 1}, q.slot(first).phase
	for s := range q.within(Range{first, first + limit - 1}) {
		if s.phase != p || s.offset != r.Last+1 {
			break
		}
		r.Last++
	}
	return r
}

func (q *Queue) setBusy(r Range) {
	for s := range q.within(r) {
		q.set(s, busy)
	}
}

func (q *Queue) dropsExpired(rules Rules) bool { return q.Policy.DropExpired || !rules.DeadLetters }

func (q *Queue) expire(rules Rules, room *room) {
	drop := q.dropsExpired(rules)
	if !drop && rules.HoldExpired {
		return
	}
	for q.counts[expired] > 0 {
		r := room.fit(q.run(q.first(expired, 0), headOffsets))
		if r.Len() == 0 {
			return
		}
		q.setBusy(r)
		q.events.Expired += r.Len()
		if drop {
			q.giveUpAtLimit(rules, r)
			q.drop(r)
		} else {
			q.window.edit(r, func(s *span) { q.window.fail(rules, s, Expired) })
		}
	}
}

// skipUnwanted drops unwanted records as deliveries reach them. Dropping them when they are scanned
// would fragment the saved state across the whole look-ahead.
func (q *Queue) skipUnwanted(room *room) {
	frontier := q.first(fresh, 0)
	for len(q.unwanted) > 0 && q.unwanted[0].First < frontier {
		r := &q.unwanted[0]
		s := q.window.at(r.First)
		part := Range{r.First, min(r.Last, s.Last)}
		skip := s.state == available
		if skip && room.used >= plentifulRanges {
			attached := q.attach(part, r.after)
			skip = !attached
		}
		if skip {
			fitted := room.fit(Range{r.First, r.First}) // a dropped run is one range, whatever its length
			if fitted.Len() == 0 {
				return
			}
			q.drop(part)
		}
		r.First = part.Last + 1
		if r.Len() == 0 {
			q.unwanted = q.unwanted[1:]
		}
	}
}

// attach leaves unwanted offsets to be finished with the undelivered record just before them, if
// there is one. Skipping them now would split a run of waiting records into many saved ranges. It
// refuses a long run, which every new leader would have to scan again.
func (q *Queue) attach(r Range, offset int64) (attached bool) {
	for s := range q.within(Range{offset, offset}) {
		waiting := !s.delivered && (s.phase == delayed || s.phase == blocked)
		if waiting && offset+int64(s.unwantedAfter)+1 == r.First && r.Last-offset <= MaxScan {
			s.unwantedAfter = uint16(r.Last - offset)
			return true
		}
	}
	return false
}

// Deliverable reports whether a record is due and unblocked.
func (q *Queue) Deliverable() bool {
	return q.counts[fresh]+q.counts[retry] > 0 && q.barrier <= q.window.saved
}

// Acquire locks the oldest deliverable records, never more than d.MaxRecords. Rules.Window limits
// the number of locks. lockNowMs is on the Window's clock.
func (q *Queue) Acquire(lockNowMs int64, rules Rules, d Demand) []Grant {
	w := q.window
	d.Exact = true
	d.MaxRecords = min(d.MaxRecords, w.freeLocks(rules))
	if d.MaxRecords <= 0 || !q.Deliverable() {
		return nil
	}
	choice := selection{Demand: d, rules: rules, windowEnd: q.next}
	room := q.room(maxDeliveryRanges)
	nextFresh, nextRetry := q.first(fresh, 0), q.first(retry, 0)
	for min(nextFresh, nextRetry) != never {
		r := q.run(min(nextFresh, nextRetry), choice.MaxRecords-choice.taken)
		if nextRetry < nextFresh {
			nextRetry = q.first(retry, r.Last+1)
		} else {
			// Only first deliveries need room. Once it runs out, the loop goes on with the retries.
			r = room.fit(r)
			nextFresh = never
			if r.Len() > 0 {
				nextFresh = q.first(fresh, r.Last+1)
			}
		}
		more := choice.offer(w, r)
		if !more {
			break
		}
	}
	for _, g := range choice.grants {
		q.setBusy(g.Range)
	}
	return w.lock(lockNowMs, &choice)
}

// Revoke undoes grants whose records were not sent, so that the delivery does not count. If the
// records are gone from the log, it finishes them instead.
func (q *Queue) Revoke(nowMs int64, member string, grants []Grant, gone bool) {
	for _, g := range grants {
		q.window.edit(g.Range, func(s *span) {
			switch {
			case s.state != acquired || s.holder != member || s.deliveries != g.Deliveries:
			case s.acceptedLate:
				q.window.move(s, acknowledged)
			case gone:
				q.events.Lost += s.Len()
				q.window.move(s, acknowledged)
			default:
				// The acquisition was never saved, so undoing it needs no revision.
				s.status = status{deliveries: g.Deliveries - 1, cohort: s.cohort}
				switch g.Deliveries {
				case 1:
					s.cohort = 0
				case maxCount:
					s.deliveries = maxCount // the saved count may be as high, and would override a lower one
				}
				for e := range q.within(s.Range) {
					q.place(nowMs, e)
				}
			}
		})
	}
	q.window.tidy()
}
