package partlog

import (
	"math"
	"slices"
	"testing"
)

// TestRoll_Conditions covers each reason to roll a segment.
func TestRoll_Conditions(t *testing.T) {
	for name, test := range map[string]struct {
		change  func(*Config)
		appends func(l *Log)
		want    []int64 // base offsets
	}{
		"size": {func(c *Config) { c.SegmentBytes = 2 * len(plain(t, 100, 1)) }, func(l *Log) {
			for range 5 {
				mustAppend(t, l, plain(t, 100, 1), 1)
			}
		}, []int64{0, 2, 4}},
		"time of the records": {func(c *Config) { c.SegmentMs = 10 }, func(l *Log) {
			for _, at := range []int64{100, 110, 111, 90, 122} {
				mustAppend(t, l, plain(t, 1, at), 1_000_000)
			}
		}, []int64{0, 2, 4}},
		"time since the segment was made, without timestamps": {func(c *Config) { c.SegmentMs = 10 }, func(l *Log) {
			for _, now := range []int64{1000, 1010, 1011, 1021, 1022} {
				mustAppend(t, l, plain(t, 1, -1), now)
			}
		}, []int64{0, 2, 4}},
		"full offset index": {func(c *Config) { c.SegmentIndexBytes, c.IndexIntervalBytes = 48, 0 }, func(l *Log) {
			for i := range int64(8) {
				mustAppend(t, l, plain(t, 1, 5-i), 1) // times do not grow, so the time index has one entry
			}
		}, []int64{0, 7}},
		"full time index": {func(c *Config) { c.SegmentIndexBytes, c.IndexIntervalBytes = 48, 0 }, func(l *Log) {
			for i := range int64(8) {
				mustAppend(t, l, plain(t, 1, i), 1)
			}
		}, []int64{0, 4}},
		"offset too far from the base": {nil, func(l *Log) {
			for _, offset := range []int64{0, math.MaxInt32, math.MaxInt32 + 1, 1 << 40, 1<<40 + 1} {
				b := plain(t, 1, 1)
				b.SetBaseOffset(offset)
				if _, err := l.AppendAsFollower(b, 1); err != nil {
					t.Fatal(err)
				}
			}
		}, []int64{0, math.MaxInt32 + 1, 1 << 40}},
		"first batch too far from the start": {nil, func(l *Log) {
			b := plain(t, 1, 1)
			b.SetBaseOffset(1 << 40)
			if _, err := l.AppendAsFollower(b, 1); err != nil {
				t.Fatal(err)
			}
		}, []int64{1 << 40}},
		"asked for": {nil, func(l *Log) {
			roll := func(before int64) {
				if err := l.Roll(before, 1000); err != nil {
					t.Fatal(err)
				}
			}
			roll(100)
			mustAppend(t, l, plain(t, 1, 50), 1000)
			roll(50)
			mustAppend(t, l, plain(t, 1, 49), 1000)
			roll(51)
			roll(51)
			mustAppend(t, l, plain(t, 1, -1), 1000) // the age counts from the segment's creation
			roll(1000)
			roll(1001)
		}, []int64{0, 2, 3}},
	} {
		l, _ := newLog(t, test.change)
		test.appends(l)
		var bases []int64
		for _, s := range l.list() {
			bases = append(bases, s.BaseOffset())
		}
		if !slices.Equal(bases, test.want) {
			t.Errorf("%s: segments %v, want %v", name, bases, test.want)
		}
	}
}
