package partlog

import (
	"math"
	"testing"
)

// Each step appends a record with a timestamp, and asks for a roll of what is older than 100 ms.
func TestRoll_NotesArrivals(t *testing.T) {
	r := newRig(t)
	for _, step := range []struct {
		name               string
		nowMs, timestampMs int64
		segments           int
		nextAfterMs        int64 // the arrival of the next record
	}{
		{"the first call", 1000, 1000, 1, 1000},
		{"a later one within the lag", 1050, 1, 1, 1000},
		{"at the end of the lag", 1100, 1, 1, 1000},
		{"a roll", 1101, 1, 2, 1101},
		{"an old record after a roll", 1201, 1, 2, 1101},
		{"once that has waited for the lag", 1202, 1, 3, 1202},
		{"a current record after the lag", 1400, 1350, 3, 1400},
		{"a roll within the lag of the last note", 1451, 1, 4, 1451},
	} {
		mustAppend(t, r.Log, plain(t, 1, step.timestampMs), step.nowMs)
		r.must(r.Roll(step.nowMs-100, step.nowMs))
		expect(t, step.name, []any{len(r.list()), r.ArrivedAfterMs(r.LogEndOffset())}, []any{step.segments, step.nextAfterMs})
	}
	expect(t, "an earlier record", r.ArrivedAfterMs(r.LogEndOffset()-1), int64(math.MinInt64))
}

func TestRetain_OldRecordsRollATieredLogOnceInTheLocalRetention(t *testing.T) {
	r := configured(t, func(c *Config) { c.Tiered, c.LocalRetentionMs, c.LocalRetentionBytes = true, 100, -1 })
	for _, step := range []struct {
		nowMs    int64
		segments int
	}{{1000, 2}, {1099, 2}, {1100, 3}} {
		mustAppend(t, r.Log, plain(t, 1, 1), step.nowMs)
		r.retain(step.nowMs)
		expect(t, step.nowMs, len(r.list()), step.segments)
	}
}
