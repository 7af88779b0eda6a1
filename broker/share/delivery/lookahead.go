package delivery

const (
	// LookAhead is how many unfinished records a queue indexes in its search for deliverable ones.
	// Finished records do not count, nor do delayed ones while the broker has memory to spare.
	LookAhead = 120_000
	// MaxScan limits the items of one Index call, and how far it overshoots the look-ahead.
	MaxScan = 8_192
)

// Pressure is how little of the broker's memory budget for queues is left for this one.
type Pressure int8

// The levels of Pressure.
const (
	Relaxed Pressure = iota // fill the look-ahead
	Tight                   // count delayed records too, and scan only while few are deliverable
	Full                    // index only headOffsets records, and remember no additional IDs
)

// Scan is the read that a queue needs next.
type Scan struct {
	From int64
	// Recall asks for Rewind instead of Index.
	Recall bool
}

// NextScan returns what to read below endOffset, or false if the look-ahead is complete.
func (q *Queue) NextScan(endOffset int64, pressure Pressure) (Scan, bool) {
	start := q.window.StartOffset()
	if q.next < start {
		q.barrier = q.window.revision // records without entries have ended, and block no key meanwhile
	}
	if q.recalled && q.Policy.DedupWindowMs > 0 {
		q.next = max(q.next, start-DedupHorizon)
	} else {
		q.next = max(q.next, start)
	}
	q.leapFinished()
	return Scan{From: q.next, Recall: !q.recalled}, q.next < endOffset && q.hasSpace(pressure)
}

func (q *Queue) hasSpace(pressure Pressure) bool {
	switch pressure {
	case Relaxed:
		return q.live-q.counts[delayed] < LookAhead
	case Tight:
		return q.live < LookAhead && q.counts[fresh] < headOffsets
	default:
		return q.live-q.window.total.overtime < headOffsets // or frozen workers could fill the index
	}
}

// leapFinished moves the scan past the finished records at next. A rebuilt queue would otherwise
// read all that were finished behind a waiting one, which may be billions.
func (q *Queue) leapFinished() {
	if q.recalled && q.next <= q.recall.Last {
		return // the scan is reading them for their IDs
	}
	end := q.next
	for _, s := range q.window.overlapping(Range{q.next, never}) {
		if !s.finished() || s.unsaved != 0 { // an unsaved end needs the barrier that Index sets
			break
		}
		end = s.Last + 1
	}
	switch {
	case q.Policy.DedupWindowMs == 0:
		q.next = end
	case end-q.next > MaxScan: // a shorter run costs less to read than to recall
		if q.recalled {
			q.recall.First = q.next
		}
		q.recalled = false
		q.next = end
	}
}

// RecallMs returns how far before a record the log is needed to deduplicate it.
func RecallMs(windowMs int64) int64 { return 2 * windowMs }

// Rewind moves the scan back to the first offset at sinceMs, which is RecallMs before Scan.From, but not
// into what it has read.
func (q *Queue) Rewind(offset, sinceMs int64) {
	q.knownFromMs = sinceMs + q.Policy.DedupWindowMs
	q.recall.Last = q.next - 1
	q.next = max(q.recall.First, min(q.next, offset))
	q.recalled = true
}

// Index takes the result of a Scan that ended before an offset. Offsets without an item are
// filtered out, aborted, control records or gaps.
func (q *Queue) Index(nowMs int64, items []Item, end int64, pressure Pressure) {
	if !q.recalled {
		return // the scan has leapt since these items were asked for
	}
	w := q.window
	q.scannedMs = nowMs
	if q.next < w.end {
		q.barrier = w.revision // these records may have changed before they had entries
	}
	for i := range items {
		item := &items[i]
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
	var previous dedupSlot
	repeats := false
	if link := q.ids.find(item.id); link != nil {
		previous = *q.ids.at(*link)
		repeats = max(item.timestampMs-previous.timestampMs, previous.timestampMs-item.timestampMs) < window
	}
	current := q.window.at(item.offset)
	finished := item.offset < current.First || current.finished()
	if repeats && previous.delivered && (finished || current.deliveries == 0) {
		return true
	}
	delivered := !finished || !repeats && item.timestampMs >= q.knownFromMs
	q.ids.add(dedupSlot{id: item.id, timestampMs: item.timestampMs, delivered: delivered})
	return false
}

func (q *Queue) admit(nowMs int64, item *Item, duplicate bool) {
	current := q.window.at(item.offset)
	if item.offset < current.First || current.finished() {
		return
	}
	if duplicate {
		q.events.Duplicates++
		return
	}
	q.passOver(item.offset)
	q.next++
	q.lastPushed = item.offset
	s := q.push(item)
	switch {
	case current.state != available:
		q.set(s, busy)
	case current.deliveries > 0:
		q.backOff(nowMs, s, current.deliveries, false) // from now, as the time and kind of the failure are not saved
	default:
		q.place(nowMs, s)
	}
}

// passOver marks the offsets from q.next up to end as unwanted.
func (q *Queue) passOver(end int64) {
	r := Range{max(q.next, q.window.StartOffset()), end - 1}
	switch n := len(q.unwanted); {
	case r.Len() <= 0:
	case n > 0 && q.unwanted[n-1].Last+1 == r.First:
		q.unwanted[n-1].Last = r.Last
	default:
		q.unwanted = append(q.unwanted, unwantedRun{r, q.lastPushed})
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
	const runBytes, spanBytes, lockBytes = 24, 96, 16
	window := q.window.total.spans*spanBytes + q.window.overdue.capacity*lockBytes
	return q.entries.bytes() + int64(cap(q.unwanted)*runBytes+len(q.ids.ring)*dedupSlotBytes) + window
}
