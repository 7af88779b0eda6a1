package delivery

import "sluice/internal/queue/queuewire"

const (
	// LookAhead is how many offsets past the start offset a queue searches for deliverable records.
	LookAhead = 120_000
	// MaxScan limits the items of one Index call, and how far it overshoots the look-ahead.
	MaxScan = 8_192
)

// Pressure is how much of the broker's memory budget for queues is in use.
type Pressure int8

// The levels of Pressure.
const (
	Relaxed Pressure = iota // scan the whole look-ahead
	Tight                   // scan only while few records are deliverable
	Full                    // scan only the head, and remember no additional IDs
)

// Scan is the read that a queue needs next.
type Scan struct {
	From int64
	// Recall asks for Rewind instead of Index.
	Recall bool
}

// NextScan returns what to read below endOffset, or false if the look-ahead is complete.
func (q *Queue) NextScan(endOffset int64, pressure Pressure) (Scan, bool) {
	start, reach := q.window.StartOffset(), int64(LookAhead)
	if q.recalled && q.Policy.DedupWindowMs > 0 {
		q.next = max(q.next, start-DedupHorizon)
	} else {
		q.next = max(q.next, start)
	}
	if pressure == Full || pressure == Tight && q.counts[fresh] >= headOffsets {
		reach = headOffsets
	}
	return Scan{From: q.next, Recall: !q.recalled}, q.next < min(endOffset, q.base()+reach)
}

// base is the start offset, or the first entry if that one's end is not saved yet.
func (q *Queue) base() int64 { return min(q.window.StartOffset(), q.oldest()) }

// Rewind moves the scan back to the offset one deduplication window before Scan.From.
func (q *Queue) Rewind(offset int64) {
	q.next = min(q.next, offset)
	q.recalled = true
}

// Index takes the result of a Scan that ended before an offset. Offsets without an item are
// filtered out, aborted, control records or gaps.
func (q *Queue) Index(nowMs int64, items []Item, end int64, pressure Pressure) {
	w := q.window
	q.scannedMs = nowMs
	if q.next < w.end {
		q.barrier = w.revision // these records may have changed before they had entries
	}
	limit := q.base() + LookAhead + MaxScan
	for i := range items {
		item := &items[i]
		if item.offset >= limit {
			end = item.offset
			break
		}
		if item.offset >= q.next {
			// The ID is remembered first, because a finished record suppresses its duplicates too.
			duplicate := q.remember(nowMs, item, pressure)
			q.admit(nowMs, item, duplicate)
		}
	}
	q.passOver(end)
}

// remember adds a record's ID to the index and reports whether the record is a duplicate.
func (q *Queue) remember(nowMs int64, item *Item, pressure Pressure) (duplicate bool) {
	if item.id == (digest{}) {
		return false
	}
	window := q.Policy.DedupWindowMs
	lost := q.ids.makeRoom(min(item.timestampMs, nowMs)-window, pressure != Full)
	if lost {
		q.events.ForgottenIDs++
	}
	previousMs, seen := q.ids.add(item.id, item.timestampMs)
	return seen && max(item.timestampMs-previousMs, previousMs-item.timestampMs) < window
}

func (q *Queue) admit(nowMs int64, item *Item, duplicate bool) {
	current := q.window.at(item.offset)
	if item.offset < current.First || current.finished() {
		return
	}
	if duplicate && current.deliveries == 0 {
		q.events.Duplicates++
		return
	}
	q.passOver(item.offset)
	q.next++
	s := q.push(item)
	switch {
	case current.state != available:
		q.set(s, busy)
	case current.deliveries > 0:
		q.backOff(nowMs, s, current.deliveries) // from now, as the time of the failure is not saved
	default:
		q.place(nowMs, s)
	}
}

// passOver marks the offsets from q.next up to end as unwanted.
func (q *Queue) passOver(end int64) {
	if r := (Range{max(q.next, q.window.StartOffset()), end - 1}); r.Len() > 0 {
		q.unwanted = append(q.unwanted, r)
	}
	q.next = max(q.next, end)
}

// ForgetIdle frees the IDs of a queue whose log has not grown for two deduplication windows.
func (q *Queue) ForgetIdle(nowMs, highWatermark int64) {
	if q.next >= highWatermark && nowMs-q.scannedMs > 2*q.Policy.DedupWindowMs {
		q.ids = dedupIndex{}
	}
}

// Bytes estimates the memory of the queue and its window.
func (q *Queue) Bytes() int64 {
	const keyBytes, rangeBytes, spanBytes = 40, 16, 96
	return int64(len(q.blocks)*blockBytes+len(q.newest)*keyBytes+cap(q.unwanted)*rangeBytes+len(q.ids.ring)*dedupSlotBytes) +
		q.window.total.spans*spanBytes
}

var stateNames = [phases]string{fresh: "ready", retry: "ready", delayed: "delayed", blocked: "blocked", expired: "dying", busy: "in-flight"}

// Status counts the unfinished records below endOffset and lists the first peek of them.
func (q *Queue) Status(nowMs, endOffset int64, peek int) (status queuewire.Status) {
	w := q.window
	status.Counts = queuewire.Counts{
		Ready: q.counts[fresh] + q.counts[retry], Delayed: q.counts[delayed], Blocked: q.counts[blocked],
		InFlight: max(0, q.counts[busy]-w.total.archiving), Dying: w.total.archiving + q.counts[expired],
		Unscanned: max(0, endOffset-max(q.next, w.StartOffset())),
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
		}
		status.Records = append(status.Records, pending)
	}
	return status
}
