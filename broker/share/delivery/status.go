package delivery

import "sluice/protocol/ext/queuewire"

var stateNames = [phases]string{fresh: "ready", retry: "ready", spent: "ready", delayed: "delayed", blocked: "blocked", expired: "dying", busy: "in-flight"}

// Status counts the unfinished records below endOffset and lists the first peek of them.
func (q *Queue) Status(nowMs, endOffset int64, peek int) (status queuewire.Status) {
	w := q.window
	status.Counts = queuewire.Counts{
		Ready: q.Ready() + q.counts[spent], Delayed: q.counts[delayed], Blocked: q.counts[blocked],
		InFlight: max(0, q.counts[busy]-w.total.archiving), Dying: w.total.archiving + q.counts[expired],
		Unscanned: w.unfinished(Range{q.next, endOffset - 1}),
	}
	if first := q.oldest(); first != never {
		status.OldestAgeMs = max(0, nowMs-q.slot(first).timestampMs)
	}
	for s := range q.within(Range{w.StartOffset(), never}) {
		if len(status.Records) >= peek {
			break
		}
		current := w.at(s.offset)
		pending := queuewire.Pending{Offset: s.offset, State: stateNames[s.phase], Deliveries: current.deliveries}
		switch {
		case current.finished():
			continue
		case current.state == archiving:
			pending.State = stateNames[expired]
		case s.phase == delayed:
			pending.DueMs = s.dueMs
		case s.phase == blocked && s.earlier != 0:
			pending.BlockedBy = new(s.offset - s.earlier)
		}
		status.Records = append(status.Records, pending)
	}
	return status
}

// unfinished counts the offsets of a range that are not finished.
func (w *Window) unfinished(r Range) (n int64) {
	for _, s := range w.overlapping(r) {
		if !s.finished() {
			n += s.clip(r).Len()
		}
	}
	return n
}

// Explain adds the queue's own limits to its status, where they hold records up.
func (q *Queue) Explain(status *queuewire.Status, rules Rules, pressure Pressure) {
	w := q.window
	status.DropsRejected = !rules.DeadLetters
	if status.Ready > 0 && w.freeLocks(rules) <= 0 {
		status.Report(queuewire.LockLimit, "ready records wait because workers hold all %d locks (share.partition.max.record.locks)", rules.Window)
	}
	if q.lacksRoom(fresh, maxDeliveryRanges) || q.lacksRoom(expired, maxSkipRanges) {
		status.Report(queuewire.Fragmented, "records wait because too many earlier ones are being retried or are scattered among finished ones, from offset %d on", w.StartOffset())
	}
	if q.counts[expired] > 0 && rules.HoldExpired && !q.dropsExpired(rules) {
		status.Report(queuewire.AwaitsReader, "expired records get their dead letters when a worker with READ on the topic fetches")
	}
	switch {
	case status.Unscanned == 0, status.Ready > 0, q.hasSpace(pressure):
	case q.hasSpace(Relaxed):
		status.Report(queuewire.MemoryFull, "unscanned records wait for memory (sluice.queue.index.max.bytes)")
	default:
		status.Report(queuewire.LookAheadFull, "unscanned records wait because the look-ahead is full of blocked or dying ones, from offset %d on", w.StartOffset())
	}
}

// lacksRoom reports whether the first record in a phase waits for saved ranges.
func (q *Queue) lacksRoom(p phase, limit int64) bool {
	first, room := q.first(p, 0), q.room(limit)
	return first != never && room.allowed(Range{first, first}).Len() == 0
}

// Workload returns the number of records below endOffset that are ready, locked or not yet scanned.
func (q *Queue) Workload(endOffset int64) int64 {
	return q.Ready() + q.window.total.locked + max(0, endOffset-q.next)
}
