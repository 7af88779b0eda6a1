package policy

import "slices"

// maxMarks bounds the memory of a partition whose uploads are stuck.
const maxMarks = 64

// Arrivals estimates when records reached a log, from its end offset at different times. Timestamps
// cannot tell, because producers choose them. The zero value has seen nothing.
type Arrivals struct {
	marks []mark // ascending in both fields
	last  mark   // the latest observation; its time is 0 before the first
}

// mark says that the records from an offset on arrived after a time.
type mark struct{ offset, afterMs int64 }

// Observe notes the log's end, and returns how long the record at an offset has waited at most. Only the
// first call uses begunMs, as the time of the records that are already there.
func (a *Arrivals) Observe(offset, logEndOffset, begunMs, nowMs int64) (waitedMs int64) {
	if a.last.afterMs == 0 {
		a.last = mark{0, min(begunMs, nowMs)}
	}
	if logEndOffset > a.last.offset {
		a.add(a.last)
	}
	a.last = mark{logEndOffset, nowMs}
	a.marks = slices.DeleteFunc(a.marks, func(m mark) bool { return m.offset >= logEndOffset }) // truncated
	for len(a.marks) > 1 && a.marks[1].offset <= offset {
		a.marks = a.marks[1:]
	}
	if offset >= logEndOffset || len(a.marks) == 0 {
		return 0
	}
	return max(nowMs-a.marks[0].afterMs, 0)
}

// add appends a mark. Dropping others makes records seem older, never younger.
func (a *Arrivals) add(m mark) {
	if len(a.marks) == maxMarks {
		for i := range maxMarks / 2 {
			a.marks[i] = a.marks[2*i]
		}
		a.marks = a.marks[:maxMarks/2]
	}
	a.marks = append(a.marks, m)
}
