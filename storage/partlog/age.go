package partlog

import (
	"math"
	"slices"
)

// aging records that the records below end count as ms older than their timestamps.
type aging struct{ end, ms int64 }

// Age makes the records that are in the log now count as ms older, for retention and compaction,
// until the log is closed. It simulates the passage of time for tests while producers keep using
// real timestamps. It rolls the active segment, so that later records age separately.
func (l *Log) Age(ms, nowMs int64) error {
	l.mu.Lock()
	rolled, err := l.rollOldLocked(math.MaxInt64, nowMs)
	if err == nil {
		agings, end := slices.Clone(l.agingList()), l.end.Load()
		if last := len(agings) - 1; last >= 0 && agings[last].end == end {
			agings[last].ms += ms
		} else {
			agings = append(agings, aging{end, ms})
		}
		l.agings.Store(&agings)
	}
	l.mu.Unlock()
	if err != nil || !rolled {
		return err
	}
	return l.flushRolled()
}

// AgedMs returns how much Age has added to the age of the record at offset. A negative offset gives
// the sum of all calls.
func (l *Log) AgedMs(offset int64) (ms int64) {
	for _, a := range l.agingList() {
		if offset < a.end {
			ms += a.ms
		}
	}
	return ms
}

func (l *Log) agingList() []aging {
	if agings := l.agings.Load(); agings != nil {
		return *agings
	}
	return nil
}

// truncateAgingsLocked keeps the records that replace truncated ones from inheriting their age.
func (l *Log) truncateAgingsLocked(end int64) {
	agings := slices.Clone(l.agingList())
	for i := range agings {
		agings[i].end = min(agings[i].end, end)
	}
	l.agings.Store(&agings)
}
