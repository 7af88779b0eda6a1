// Package delivery is the deterministic core of a share partition: which records a member may
// acquire, who holds them until when, and what must be saved. It sees offsets, never record bytes.
//
//	available ──acquire──▶ acquired ──accept──▶ acknowledged
//	    ▲                   │   │
//	    └─release, timeout──┘   └─reject, delivery limit──▶ (archiving ──dead letter──▶) archived
//
// Invariants: a record has at most one holder. Acknowledged and archived are final. Locks are not
// saved; every other change is, and a record is neither delivered again nor dead-lettered until
// its last change has been saved.
//
// Concurrency: the caller serializes all calls on a Window.
package delivery

import (
	"math"
	"slices"
	"sort"
)

// state has the values that the share coordinator stores.
type state int8

const (
	available state = iota
	acquired
	acknowledged
	archiving
	archived
)

// Rules are a group's settings. They may differ from call to call.
type Rules struct {
	LockMs        int64
	DeliveryLimit int16
	Window        int64 // first deliveries stop this many offsets after the start offset
	Renew         bool
	DeadLetters   bool
}

// Range is a run of offsets.
type Range struct{ First, Last int64 }

// Len returns the number of offsets.
func (r Range) Len() int64 { return r.Last - r.First + 1 }

func (r Range) clip(to Range) Range { return Range{max(r.First, to.First), min(r.Last, to.Last)} }

// status is what the window knows about a record. The zero value has never been delivered.
type status struct {
	state      state
	deliveries int16
	rejected   bool     // why it is archiving
	cohort     int64    // how many records it was first delivered with
	holder     string   // while acquired
	expiresMs  int64    // while acquired
	unsaved    Revision // of its last change; 0 once that is saved
}

func (s *status) finished() bool { return s.state == acknowledged || s.state == archived }

func (s *status) acquirable() bool { return s.state == available && s.unsaved == 0 }

type span struct {
	Range
	status
}

// Window is the delivery state of one share partition.
type Window struct {
	// spans cover every offset from the start offset to math.MaxInt64, in order. The first is not
	// finished, and the last has never been delivered.
	spans []span
	end   int64 // no offset from here on has been offered to a member

	revision, saved Revision
	provisional     bool // the start offset comes from share.auto.offset.reset and was never saved
}

// New returns the window of a share partition that has no saved start offset.
func New(startOffset int64) *Window {
	return &Window{spans: []span{{Range: Range{startOffset, math.MaxInt64}}}, provisional: true}
}

// StartOffset returns the first offset that is not finished.
func (w *Window) StartOffset() int64 { return w.spans[0].First }

// Truncate gives up the records below the log start offset, whatever their state.
func (w *Window) Truncate(logStartOffset int64) {
	if logStartOffset > w.StartOffset() {
		below := w.split(logStartOffset)
		w.spans = w.spans[below:]
		w.revision++
		w.tidy()
	}
}

// Counts returns how many offsets from the start offset on are locked, and how many are finished.
func (w *Window) Counts() (locked, finished int64) {
	for i := range w.spans {
		switch s := &w.spans[i]; {
		case s.state == acquired:
			locked += s.Len()
		case s.finished():
			finished += s.Len()
		}
	}
	return locked, finished
}

// find returns the index of the span that holds an offset, or 0 for one below the start offset.
func (w *Window) find(offset int64) int {
	return sort.Search(len(w.spans), func(i int) bool { return w.spans[i].Last >= offset })
}

// split makes a span begin at offset and returns its index.
func (w *Window) split(offset int64) int {
	i := w.find(offset)
	if w.spans[i].First >= offset {
		return i
	}
	w.spans = slices.Insert(w.spans, i+1, w.spans[i])
	w.spans[i].Last, w.spans[i+1].First = offset-1, offset
	return i + 1
}

// overlapping returns the spans that share an offset with r.
func (w *Window) overlapping(r Range) []span {
	if r.Last < max(r.First, w.StartOffset()) {
		return nil
	}
	return w.spans[w.find(r.First) : w.find(r.Last)+1]
}

// edit calls f on the records of r, which ends below math.MaxInt64. The caller must call tidy.
func (w *Window) edit(r Range, f func(*status)) {
	if r.First > r.Last {
		return
	}
	for i, end := w.split(r.First), w.split(r.Last+1); i < end; i++ {
		f(&w.spans[i].status)
	}
}

// tidy advances the start offset and joins equal neighbours.
func (w *Window) tidy() {
	kept := w.spans[:0]
	for _, s := range w.spans {
		switch n := len(kept); {
		case n == 0 && s.finished():
		case n > 0 && kept[n-1].status == s.status:
			kept[n-1].Last = s.Last
		default:
			kept = append(kept, s)
		}
	}
	w.spans = kept
}

// move changes a record's state and marks it as unsaved.
func (w *Window) move(s *status, to state) {
	w.revision++
	s.state, s.holder, s.expiresMs, s.unsaved = to, "", 0, w.revision
	if to != available {
		s.cohort = 0
	}
}
