package partlog

import "math"

// Producers choose timestamps, so a record of a backfill is overdue for compaction and offloading as soon
// as it arrives. If the log rolled for each such record, the cleaner would rewrite the whole partition, or
// tiered storage upload a segment, without a pause. So when the log acts on the age of its records, it
// notes the time, and later records count as no older than that.

// An arrival says that the records from an offset on were appended after a time.
type arrival struct{ offset, afterMs int64 }

// ArrivedAfterMs returns a time in Unix milliseconds after which the record at offset was appended, or
// math.MinInt64 if the log knows none.
func (l *Log) ArrivedAfterMs(offset int64) int64 {
	if a := l.arrival.Load(); a != nil && offset >= a.offset {
		return a.afterMs
	}
	return math.MinInt64
}

func (l *Log) noteArrivalLocked() { l.arrival.Store(&arrival{l.end.Load(), l.nowMs}) }
