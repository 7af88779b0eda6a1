package delivery

// A record is spent if it is available although it has had all its deliveries. That is how the last
// lease of a record ends in a queue with dead letters. As on Amazon SQS, the record becomes a dead letter
// when a consumer would otherwise receive it, or else when it expires. Until then its last holder can
// still finish it, and it waits for the earlier records of its key, so a key's dead letters keep their order.

// applyLimit sorts the waiting records again if the delivery limit has changed.
func (q *Queue) applyLimit(nowMs int64, rules Rules) {
	limit := rules.DeliveryLimit
	if !rules.DeadLetters {
		limit = Unlimited // a lower limit would otherwise drop records without another attempt
	}
	if limit == q.limit {
		return
	}
	q.limit = limit
	for s := range q.within(Range{0, never}) {
		if s.delivered && s.phase != busy {
			s.atLimit = q.window.at(s.offset).deliveries >= limit
			q.place(nowMs, s)
		}
	}
}

// giveUpSpent starts the dead letters of the spent records that nothing blocks.
func (q *Queue) giveUpSpent(rules Rules) {
	for q.counts[spent] > 0 {
		s := q.slot(q.first(spent, 0))
		q.giveUp(rules, s)
		// These are saved with their predecessor, and letters are written by ascending offset.
		for s.later != 0 {
			s = q.slot(s.offset + s.later)
			if s.phase != blocked || !s.atLimit {
				break // it is in flight or has deliveries left, and those after it must wait
			}
			q.giveUp(rules, s)
		}
	}
}

// giveUpAtLimit starts the dead letters of the expired records that have had all their deliveries. A
// queue that drops expired records would lose them if its consumers stay away.
func (q *Queue) giveUpAtLimit(rules Rules, r Range) {
	for s := range q.within(r) {
		if s.atLimit {
			q.giveUp(rules, s)
		}
	}
}

func (q *Queue) giveUp(rules Rules, s slot) {
	q.set(s, busy)
	q.window.edit(Range{s.offset, s.offset}, func(record *span) { q.window.fail(rules, record, Exhausted) })
}

// Dying reports whether a record waits for its dead letter to be written.
func (q *Queue) Dying() bool { return q.window.total.archiving > 0 }

// Abandon ends a lease that is Held and whose holder has said that it failed. After the last delivery the
// record becomes a dead letter at once, since no consumer will finish it, unless it must wait for its key.
func (q *Queue) Abandon(c Claim, rules Rules) {
	only := Range{c.Offset, c.Offset}
	waits := true // a rebuilt queue may not have scanned the record yet
	for s := range q.within(only) {
		waits = s.earlier != 0 || q.barrier > q.window.saved
	}
	q.window.edit(only, func(record *span) {
		record.leased = waits || record.deliveries < rules.DeliveryLimit // only the last one ends as a lock would
		q.window.fail(rules, record, Exhausted)
	})
	q.window.tidy()
}
