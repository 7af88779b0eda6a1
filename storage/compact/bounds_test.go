package compact

import (
	"fmt"
	"math"
	"slices"
	"testing"

	"sluice/storage/segment"
	"sluice/storage/vfs"
)

// want compares the printed forms of two values.
func want(t testing.TB, what, got, expected any) {
	t.Helper()
	if fmt.Sprint(got) != fmt.Sprint(expected) {
		t.Errorf("%+v: %v, want %v", what, got, expected)
	}
}

// The log has segments at 0 and 10, and the active one at 20. The time is 4000.
func TestAssess_Bounds(t *testing.T) {
	assess := func(change func(*State)) Candidate {
		s := State{LogEndOffset: 30, LastStableOffset: 30, Segments: segments(0, 10), ActiveBaseOffset: 20}
		change(&s)
		c, err := Assess(s, Policy{MaxLagMs: 1}, 4000)
		if err != nil {
			t.Fatal(err)
		}
		return c
	}
	want(t, "a reset at the log start offset", assess(func(*State) {}).Reset, false)
	want(t, "a reset below it", assess(func(s *State) { s.LogStartOffset = 5 }).Reset, true)
	want(t, "overdue when clean", assess(func(s *State) { s.CleanedTo = 20 }).OverdueMs, 0)
	want(t, "overdue without a timestamp", assess(func(s *State) {
		s.CleanedTo, s.Segments[1].FirstTimestampMs = 10, func() (int64, error) { return 0, nil }
	}).OverdueMs, 0)
	want(t, "without closed segments", assess(func(s *State) { s.Segments, s.LastStableOffset = nil, 5 }).FirstUncleanableOffset, 20)
	want(t, "nothing cleanable", []any{Candidate{}.Ratio(), Candidate{OverdueMs: 1}.Due(Policy{})}, "[0 false]")
}

func TestGroups_FillTheIndexes(t *testing.T) {
	two := []Segment{{OffsetIndexBytes: 8, TimeIndexBytes: 8}, {BaseOffset: 1, OffsetIndexBytes: 8, TimeIndexBytes: 8}}
	want(t, "groups", groups(two, 2, limits{segmentBytes: 1, indexBytes: 16}), "[{0 2}]")
}

func TestBackdated(t *testing.T) {
	for ms, expected := range map[int64]int{-1: -1, 5: 1, 15: 5} {
		got, _ := backdated(func() (int64, error) { return ms, nil }, 10)()
		want(t, ms, got, expected)
	}
}

func TestThrottle_Periods(t *testing.T) {
	var throttle Throttle
	for _, step := range []struct{ bytes, nowMs, pauseMs int64 }{
		{100, 5000, 100},
		{100, 4000, 100}, // the clock was set back
		{0, 5000, 0},     // the period ends, and its quota with it
		{500, 5000, 500},
	} {
		want(t, step, throttle.Spend(step.bytes, 1000, step.nowMs), step.pauseMs)
	}
}

// Another key may share either half of a key's hash.
func TestOffsetMap_ComparesTheWholeHash(t *testing.T) {
	key := []byte("k")
	_, own := newOffsetMap(1, 2).find(key)
	for _, other := range []mapEntry{{own.high + 1, own.low, 8}, {own.high, own.low + 1, 8}, {own.high, own.low - 1, 8}} {
		m := newOffsetMap(1, 2)
		m.table[0], m.count = other, 1
		want(t, "before the key is put", m.get(key), -1)
		m.put(key, 9)
		sorted := m.table[0].high < m.table[1].high || m.table[0].high == m.table[1].high && m.table[0].low < m.table[1].low
		want(t, other, []any{m.get(key), slices.Contains(m.table, other), sorted}, "[9 true true]")
	}
}

func TestOffsetMap_Limits(t *testing.T) {
	m := newOffsetMap(1, math.MaxInt)
	for offset := int64(0); m.put(fmt.Append(nil, offset), offset); offset++ {
	}
	want(t, "keys in one home slot", m.count, spareSlots)
	slots, limit := mapSize(100*entryBytes, 0.5, 50)
	want(t, "as many offsets as keys fit", []int{slots, limit}, "[100 50]")
}

func TestTransactions_WhenAMarkerIsIdle(t *testing.T) {
	w := newWorld(t, vfs.NewMem())
	w.send(1, true, 0, "a", "1")
	w.end(1, false)
	w.send(2, false, 0, "a", "2")
	w.end(2, true)
	txns, entry := newTransactions(), []segment.AbortedTxn{{ProducerID: 1, LastOffset: 1}}
	txns.add(entry)
	txns.records(w.appended[0])
	txns.add(entry) // for the marker's segment
	aborted, _ := txns.control(w.appended[1])
	txns.records(w.appended[2])
	committed, _ := txns.control(w.appended[3])
	other, _ := txns.control(leaderChange(t))
	want(t, "after a batch, after none of a transaction, and another control record", []bool{aborted, committed, other}, "[false true false]")
}
