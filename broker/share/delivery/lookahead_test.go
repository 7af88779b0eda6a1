package delivery_test

import (
	"fmt"
	"testing"

	"sluice/broker/config"
	"sluice/broker/coordinator/sharestate"
	"sluice/broker/share/delivery"
	"sluice/protocol/ext/queuewire"
	"sluice/protocol/record"
)

// The delays of a backlog's records, and the values that stand for other kinds of record.
const (
	atOnce, soon, muchLater = 0, 1000, 1_000_000
	unrouted, failsOnce     = -1, -2
)

// backlog runs a queue over a long log whose records are computed, not stored.
type backlog struct {
	*queueModel
	size     int64
	kind     func(offset int64) int64
	pressure delivery.Pressure
	scanned  int64 // offsets
	maxBytes int64
}

func newBacklog(t *testing.T, features config.Queue, size int64, kind func(int64) int64) *backlog {
	features.DelayHeader = "delay"
	features.FilterHeaders = []string{"delay"}
	rules := delivery.Rules{LockMs: 100, DeliveryLimit: 5, Window: 2000}
	return &backlog{queueModel: newQueueModel(t, 0, features, rules), size: size, kind: kind}
}

// record has its offset as its timestamp if the queue deduplicates, and shares its ID with the
// record 100 before it if its offset ends in 9999.
func (b *backlog) record(offset int64) *record.Record {
	r := &record.Record{Offset: offset}
	if kind := b.kind(offset); kind != unrouted {
		r.Headers = []record.Header{{Key: "delay", Value: fmt.Append(nil, max(kind, 0))}}
	}
	if b.features.DedupWindowMs > 0 {
		id := offset
		if offset%10_000 == 9999 {
			id -= 100
		}
		r.TimestampMs = offset
		r.Headers = append(r.Headers, record.Header{Key: "id", Value: fmt.Append(nil, id)})
	}
	if b.features.KeyOrder {
		r.Key = []byte("k")
	}
	return r
}

func (b *backlog) scan() bool {
	scan, ok := b.q.NextScan(b.size, b.pressure)
	if ok && scan.Recall {
		since := scan.From - delivery.RecallMs(b.features.DedupWindowMs)
		b.q.Rewind(max(0, since), since)
	} else if ok {
		var items []delivery.Item
		end := min(scan.From+delivery.MaxScan, b.size)
		for offset := scan.From; offset < end; offset++ {
			if item, routed := b.q.Policy.Classify(b.nowMs, b.record(offset)); routed {
				items = append(items, item)
			}
		}
		b.q.Index(b.nowMs, items, end, b.pressure)
		b.scanned += end - scan.From
	}
	return ok
}

// drain finishes everything that can be delivered now, and checks the number of accepted records.
func (b *backlog) drain(atLeast, atMost int64) (accepted int64) {
	b.t.Helper()
	for progress := true; progress; {
		progress = b.scan()
		b.q.Advance(b.nowMs, b.rules)
		var acks []delivery.Ack
		for _, g := range b.q.Acquire(b.nowMs, b.rules, delivery.Demand{Member: "m", MaxRecords: 2000}) {
			ack := delivery.Ack{Range: g.Range}
			for offset := g.First; offset <= g.Last; offset++ {
				if b.kind(offset) == failsOnce && g.Deliveries == 1 {
					ack.Types = append(ack.Types, delivery.Release)
				} else {
					ack.Types = append(ack.Types, delivery.Accept)
					accepted++
				}
			}
			acks = append(acks, ack)
		}
		if _, err := b.w.Acknowledge(b.nowMs, b.rules, "m", acks); err != nil {
			b.t.Fatal(err)
		}
		if revision, unsaved := b.w.Unsaved(); unsaved {
			b.do(sharestate.Write, b.w.Changes()) // fails beyond the coordinator's limit
			b.w.Saved(revision)
			progress = true
		}
		b.q.Advance(b.nowMs, b.rules)
		_, unsaved := b.w.Unsaved()
		progress = progress || unsaved
		b.maxBytes = max(b.maxBytes, b.q.Bytes())
	}
	if accepted < atLeast || accepted > atMost {
		b.t.Fatalf("%d records accepted at %d ms, want %d to %d: %+v", accepted, b.nowMs, atLeast, atMost, b.q.Status(b.nowMs, b.size, 0))
	}
	return accepted
}

func (b *backlog) wantProblem(want queuewire.Reason) {
	b.t.Helper()
	status := b.q.Status(b.nowMs, b.size, 0)
	b.q.Explain(&status, b.rules, b.pressure)
	if len(status.Problems) != 1 || status.Problems[0].Reason != want {
		b.t.Errorf("problems %+v, want %s", status.Problems, want)
	}
}

func (b *backlog) restart() {
	b.failOver()
	b.rebuild()
	b.scanned = 0
}

// finish restarts the leader, and checks that the rest is delivered once it is due.
func (b *backlog) finish(want int64) {
	b.t.Helper()
	b.restart()
	b.nowMs = muchLater
	b.drain(want, want)
	if b.w.StartOffset() != b.size {
		b.t.Errorf("start offset %d, want %d", b.w.StartOffset(), b.size)
	}
}

// behind makes the first record wait, and repeats a pattern after it.
func behind(pattern ...int64) func(int64) int64 {
	return func(offset int64) int64 {
		if offset == 0 {
			return muchLater
		}
		return pattern[(offset-1)%int64(len(pattern))]
	}
}

func TestLookAhead_OneWaitingRecordHoldsUpNothing(t *testing.T) {
	const behindIt = 200_000
	for name, c := range map[string]struct {
		kind     func(int64) int64
		want     int64
		pressure delivery.Pressure
	}{
		"plain":                   {behind(atOnce), behindIt, delivery.Relaxed},
		"with a filter":           {behind(atOnce, unrouted), behindIt / 2, delivery.Tight},
		"with retries":            {behind(atOnce, failsOnce), behindIt, delivery.Relaxed},
		"without a memory budget": {behind(atOnce), behindIt, delivery.Full},
	} {
		t.Run(name, func(t *testing.T) {
			b := newBacklog(t, config.Queue{}, 1+behindIt, c.kind)
			b.pressure = c.pressure
			b.drain(c.want, c.want)
			if bytes := b.q.Bytes(); bytes > 1<<20 {
				t.Errorf("one unfinished record takes %d bytes", bytes)
			}
			b.finish(1)
			if b.scanned > delivery.MaxScan {
				t.Errorf("the new leader read %d offsets to find one record", b.scanned)
			}
		})
	}
}

func TestLookAhead_DelayedRecordsAreLimitedByMemoryOnly(t *testing.T) {
	const waiting = 300_000
	for name, pattern := range map[string][]int64{"dense": {muchLater}, "among unrouted ones": {muchLater, unrouted, unrouted}} {
		t.Run(name, func(t *testing.T) {
			end := waiting * int64(len(pattern))
			b := newBacklog(t, config.Queue{}, end+100_000, func(offset int64) int64 {
				if offset < end {
					return pattern[offset%int64(len(pattern))]
				}
				return []int64{atOnce, unrouted}[offset%2]
			})
			b.pressure = delivery.Tight
			b.drain(0, 0)
			b.wantProblem(queuewire.MemoryFull)
			b.pressure = delivery.Relaxed
			b.drain(50_000, 50_000)
			if b.maxBytes > 100*waiting {
				t.Errorf("%d records take %d bytes", waiting, b.maxBytes)
			}
			b.finish(waiting)
		})
	}
}

// Each run of waiting records takes two of the coordinator's ranges.
func TestLookAhead_ScatteredRecordsResumeBehindAWaitingOne(t *testing.T) {
	const size = 1 + 100_000
	b := newBacklog(t, config.Queue{}, size, behind(atOnce, soon))
	early := b.drain(20_000, 24_000)
	b.wantProblem(queuewire.Fragmented)
	b.nowMs = soon
	b.drain(size-1-early, size-1-early)
	b.finish(1)
}

func TestLookAhead_BlockedRecordsAreBounded(t *testing.T) {
	b := newBacklog(t, config.Queue{KeyOrder: true}, 300_000, behind(atOnce))
	b.drain(0, 0)
	b.wantProblem(queuewire.LookAheadFull)
	if blocked := b.q.Status(b.nowMs, b.size, 0).Blocked; blocked < delivery.LookAhead || blocked > delivery.LookAhead+delivery.MaxScan {
		t.Errorf("%d records are blocked", blocked)
	}
}

// A new leader passes over finished records, but not over the IDs that the next records need.
func TestLookAhead_RecallsIDsAfterFinishedRecords(t *testing.T) {
	b := newBacklog(t, config.Queue{DedupHeader: "id", DedupWindowMs: 500}, 99_950, behind(atOnce))
	b.drain(99_949-9, 99_949-9)
	b.restart()
	b.size = 100_000
	b.drain(49, 49)
	if b.scanned > 2*delivery.MaxScan {
		t.Errorf("the new leader read %d offsets", b.scanned)
	}
}
