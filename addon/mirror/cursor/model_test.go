package cursor

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"sluice/addon/mirror/status"
	"sluice/protocol/record"
)

var (
	seeds = flag.Int("seeds", 500, "how many seeds TestModel plays")
	first = flag.Int("first", 0, "its first seed")
)

// TestModel copies from a source that compacts, expires, truncates and forgets its epochs, through leaders
// that fail at any step. The invariants:
//
//   - The copy's offsets have no hole, and each of its records was the source's at that offset.
//   - A running cursor's log never mixes two histories: what the source has at a copied offset is what the
//     copy has, and the copy lacks only what the source had compacted, or what the operator has given up.
//   - A cursor reports a divergence only after a truncation. Otherwise the copy ends up complete.
//
// The source keeps the evidence of a truncation: it expires and compacts nothing afterwards.
func TestModel(t *testing.T) {
	outcomes := map[status.State]int{}
	for seed := *first; seed < *first+*seeds; seed++ {
		w := &world{T: t, seed: seed, rng: rand.New(rand.NewPCG(uint64(seed), 1)), written: map[string]bool{}, compacted: map[int64]bool{}}
		w.epochless = w.rng.IntN(3) == 0
		for range 150 {
			w.step()
		}
		outcomes[w.finish()]++
	}
	if len(outcomes) != 2 || outcomes[status.Running] < *seeds/4 || outcomes[status.Diverged] < *seeds/20 {
		t.Errorf("outcomes: %v", outcomes)
	}
}

type world struct {
	*testing.T
	seed  int
	rng   *rand.Rand
	nowMs int64

	// The source.
	batches              []record.Batch
	start, end           int64
	epochStarts          []int64 // by epoch
	epochless, truncated bool
	written              map[string]bool // every record that it has ever had
	compacted            map[int64]bool

	// The destination.
	log       []record.Batch
	committed int // batches of log that a new leader has
	stored    Progress
	accepted  []string
	cursor    *Cursor
}

func (w *world) failf(format string, args ...any) {
	layout := func(batches []record.Batch) (text string) {
		for _, b := range batches {
			text += fmt.Sprintf(" %d-%d×%d@%d", b.BaseOffset(), b.LastOffset(), b.Count(), b.LeaderEpoch())
		}
		return text
	}
	w.Fatalf("seed %d: %s\nsource from %d, epochless %v:%s\ncopy:%s\n%+v", w.seed, fmt.Sprintf(format, args...), w.start, w.epochless, layout(w.batches), layout(w.log), w.stored)
}

func (w *world) step() {
	w.nowMs += 10
	switch n := w.rng.IntN(200); {
	case n < 50:
		w.produce()
	case n < 56:
		w.elect()
	case n < 58 && len(w.batches) > 0:
		keep := w.rng.IntN(len(w.batches))
		w.end = max(w.start, w.batches[keep].BaseOffset())
		w.batches = w.batches[:keep]
		w.truncated = true
		w.elect()
	case n < 64 && !w.truncated:
		w.start += w.rng.Int64N(w.end - w.start + 1)
		w.batches = slices.DeleteFunc(w.batches, func(b record.Batch) bool { return b.NextOffset() <= w.start })
	case n < 74 && !w.truncated && len(w.batches) > 1:
		w.compact(w.rng.IntN(len(w.batches) - 1))
	case n < 84: // another leader, which lacks what was not committed
		w.log = w.log[:w.committed+w.rng.IntN(len(w.log)-w.committed+1)]
		w.cursor = nil
	case n < 110:
		w.committed = len(w.log)
	default:
		w.round(true)
	}
}

func (w *world) epoch() record.LeaderEpoch { return record.LeaderEpoch(len(w.epochStarts)) }

// elect also ends the cursor, as the error of its next request would.
func (w *world) elect() {
	for i := range w.epochStarts {
		w.epochStarts[i] = min(w.epochStarts[i], w.end)
	}
	w.epochStarts = append(w.epochStarts, w.end) // element i is where epoch i ends
	w.cursor = nil
}

func (w *world) produce() {
	o := record.Unattributed()
	o.BaseOffset, o.LeaderEpoch = w.end, w.epoch()
	builder := record.NewBuilder(o)
	for range 1 + w.rng.IntN(3) {
		builder.Add(record.Record{TimestampMs: w.nowMs, Value: fmt.Append(nil, w.rng.Uint64())})
	}
	b, err := builder.Build()
	if err != nil {
		w.Fatal(err)
	}
	w.batches = append(w.batches, b)
	w.end = b.NextOffset()
	for offset, value := range w.records([]record.Batch{b}) {
		w.written[fmt.Sprint(offset, value)] = true
	}
}

func (w *world) compact(i int) {
	before := w.records(w.batches[i : i+1])
	thinned, _, err := new(record.Filter).Apply(nil, w.batches[i], record.Retention{Keep: func(record.View) bool { return w.rng.IntN(2) == 0 }})
	if err != nil {
		w.Fatal(err)
	}
	if len(thinned) == 0 {
		w.batches = slices.Delete(w.batches, i, i+1)
	} else {
		w.batches[i] = thinned
	}
	after := w.records(w.batches)
	for offset := range before {
		w.compacted[offset] = w.compacted[offset] || after[offset] == ""
	}
}

func (w *world) records(batches []record.Batch) map[int64]string {
	values := map[int64]string{}
	for _, b := range batches {
		for r, err := range b.Records(0) {
			if err != nil {
				w.Fatal(err)
			}
			values[r.Offset] = string(r.Value)
		}
	}
	return values
}

func (w *world) logEnd() int64 {
	if len(w.log) == 0 {
		return 0
	}
	return w.log[len(w.log)-1].NextOffset()
}

// round is one request of a driver. With faults, the driver may fail before it stores or appends.
func (w *world) round(faults bool) {
	if w.cursor == nil {
		log := Log{End: w.logEnd(), DeleteRetentionMs: -1}
		for _, b := range w.log {
			if b.Count() > 0 {
				log.Last = b
			}
		}
		w.cursor = New(w.stored, log, Rules{Accepted: w.accepted})
	}
	c := w.cursor
	out := w.respond(c)
	c.Expect(record.LeaderEpoch(len(w.log) % 5)) // a wrong guess must do no harm
	fails := func() bool { return faults && w.rng.IntN(15) == 0 }
	if c.Changed && !fails() {
		w.stored = c.Clone()
		c.Changed = false
	}
	if c.Changed {
		w.cursor = nil
		return
	}
	for len(out) > 0 {
		if fails() {
			w.cursor = nil
			return
		}
		b, rest, err := record.Split(out)
		if err != nil || !b.ValidCRC() || b.BaseOffset() != w.logEnd() {
			w.failf("the log ends at %d, and cannot take %x: %v", w.logEnd(), out, err)
		}
		w.log, out = append(w.log, slices.Clone(b)), rest
	}
	if c.Condition.State == status.Running {
		w.check()
	}
}

func (w *world) respond(c *Cursor) []byte {
	switch r := c.Next(); {
	case r.Kind == Halted && c.Condition.State == status.Gap:
		w.accepted = []string{c.Condition.Loss}
		w.cursor = nil
	case r.Kind == Halted:
	case r.Kind == DescribeTopic:
		c.Described(Retention{}, Retention{}, w.nowMs)
	case r.Kind == ListOffset && r.At == Earliest:
		c.Listed(w.start)
	case r.Kind == ListOffset:
		c.Listed(w.end)
	case r.Kind == EndOfEpoch && w.epochless:
		c.EpochEnded(-1)
	case r.Kind == EndOfEpoch:
		c.EpochEnded(append(w.epochStarts, w.end)[r.At])
	case r.At < w.start || r.At > w.end:
		c.OutOfRange()
	default:
		var response []byte
		for _, b := range w.batches {
			if b.NextOffset() > r.At && len(response) < 300 {
				response = append(response, b...)
			}
		}
		if response != nil && w.rng.IntN(2) == 0 { // the beginning of a batch that did not fit
			response = append(response, w.batches[0][:w.rng.IntN(len(w.batches[0]))]...)
		}
		return c.Fetched(Response{response, w.start, w.end, w.nowMs})
	}
	return nil
}

func (w *world) check() {
	ours, theirs := w.records(w.log), w.records(w.batches)
	for offset := range w.logEnd() {
		value, copied := ours[offset]
		switch {
		case copied && !w.written[fmt.Sprint(offset, value)]:
			w.failf("the source never had %s at %d", value, offset)
		case copied && theirs[offset] != "" && theirs[offset] != value:
			w.failf("the copy mixes two histories at %d", offset)
		case !copied && !w.compacted[offset] && offset >= w.stored.Start && !w.skipped(offset):
			w.failf("the copy silently lacks offset %d", offset)
		}
	}
}

func (w *world) skipped(offset int64) bool {
	forgotten := len(w.stored.Skipped) == maxSkipped && offset < w.stored.Skipped[0].From
	return len(w.accepted) > 0 && (forgotten || slices.ContainsFunc(w.stored.Skipped, func(r status.Range) bool { return r.From <= offset && offset < r.To }))
}

func (w *world) finish() status.State {
	for w.end <= w.logEnd() { // a source that is just too short looks like a new leader
		w.produce()
	}
	// A truncation can leave offsets at the end that compaction has emptied. No reader passes them
	// before the next record.
	if n := len(w.batches); n > 0 && w.batches[n-1].NextOffset() < w.end {
		w.produce()
	}
	for range 200 {
		w.round(false)
		if w.cursor != nil && w.cursor.Condition.State == status.Diverged {
			if !w.truncated {
				w.failf("no truncation, but %s", w.cursor.Condition.Detail)
			}
			return status.Diverged
		}
		if w.cursor != nil && w.cursor.Condition.State == status.Running && w.logEnd() == w.end {
			return status.Running
		}
	}
	w.failf("the copy stays at %d of %d: %+v", w.logEnd(), w.end, w.cursor)
	return ""
}

func TestHoles(t *testing.T) {
	for _, test := range []struct {
		base    int64
		batches int
		want    status.State
	}{{5 << 31, 6, status.Running}, {maxHole + 1, 0, status.Unreadable}} {
		o := record.Unattributed()
		o.BaseOffset = test.base
		b, _ := record.NewBuilder(o).Add(record.Record{}).Build()
		c := New(Progress{}, Log{DeleteRetentionMs: -1}, Rules{})
		c.Listed(test.base)
		batches := 0
		for out := c.Fetched(Response{Batches: b, End: test.base + 1}); len(out) > 0; batches++ {
			_, out, _ = record.Split(out)
		}
		if batches != test.batches || c.Condition.State != test.want {
			t.Errorf("from offset %d: %d batches, %+v", test.base, batches, c.Condition)
		}
	}
}

// FuzzFetched gives a cursor any response. What it returns must continue the log.
func FuzzFetched(f *testing.F) {
	b, _ := record.NewBuilder(record.Unattributed()).Add(record.Record{Value: []byte("v")}).Build()
	f.Add([]byte(b), int64(1))
	f.Add([]byte("\x00\x00\x00\x00\x00\x00\x00\x01\x00\x00\x00\x0e\x00\x00\x00\x00\x01 an old message"), int64(2))
	f.Fuzz(func(t *testing.T, response []byte, highWatermark int64) {
		c := New(Progress{}, Log{End: 1, Last: b}, Rules{})
		end := int64(1)
		for out := c.Fetched(Response{Batches: response, End: highWatermark}); len(out) > 0; {
			next, rest, err := record.Split(out)
			if err != nil || next.BaseOffset() != end {
				t.Fatalf("after offset %d: %x, %v", end, out, err)
			}
			out, end = rest, next.NextOffset()
		}
	})
}
