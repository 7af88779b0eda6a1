package delivery

import "sluice/protocol/ext/queuewire"

// Unlimited is a Rules.DeliveryLimit that no record reaches, because counts stop at maxCount.
const (
	maxCount  = queuewire.MaxDeliveryCount
	Unlimited = maxCount + 1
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
	HoldExpired   bool // a Queue does not dead-letter expired records for now
	Receiving     bool // a consumer asks a Queue for records, so the spent ones become dead letters
}

// Range is a run of offsets.
type Range struct{ First, Last int64 }

// Len returns the number of offsets.
func (r Range) Len() int64 { return r.Last - r.First + 1 }

func (r Range) clip(to Range) Range { return Range{max(r.First, to.First), min(r.Last, to.Last)} }

// status is what the window knows about a record. The zero value has never been delivered.
type status struct {
	state state
	// deliveries includes the current one. Only Revoke lowers it, and only before it is saved: the
	// coordinator lets the higher count win.
	deliveries int16
	cause      Cause // why it is archiving; meaningless in other states
	// cohort is how many records it was first delivered with, for the isolation of poison records.
	// It is 0 before that delivery and once the record cannot be delivered again.
	cohort int64
	// The next five fields describe the lock. They are zero unless the record is acquired, so that equal
	// neighbours join.
	holder    string
	expiresMs int64
	// overtimeAtMs is when Rules.LockMs ends for a lock that lasts longer, and so lies before expiresMs.
	// It is 0 for other locks. At that time Expire clears it and sets overtime. A renewal clears both.
	overtimeAtMs int64
	overtime     bool // the lock no longer counts against Rules.Window
	leased       bool // the lock is a lease
	// acceptedLate means that an earlier holder has done the work, so this lock is the last.
	// Queue.acceptLate sets it on an acquired record, and unlock clears it.
	acceptedLate bool
	unsaved      Revision // of its last change; move sets it and Saved clears it
}

func (s *status) finished() bool { return s.state == acknowledged || s.state == archived }

func (s *status) acquirable() bool { return s.state == available && s.unsaved == 0 }

// nextCount returns the count of the next delivery.
func (s *status) nextCount() int16 { return min(s.deliveries, maxCount-1) + 1 }

func (s *status) unlock() {
	s.holder = ""
	s.leased = false
	s.expireAt(0)
	s.acceptedLate = false
}

// expireAt sets the end of a lock that is not prolonged.
func (s *status) expireAt(atMs int64) {
	s.expiresMs = atMs
	s.overtimeAtMs = 0
	s.overtime = false
}

// Window is the delivery state of one share partition.
type Window struct {
	spanList
	// No offset from end on has been offered to a member. It only grows, but a restored window
	// knows only the offers whose outcome was saved.
	end int64

	// revision counts the changes that must be saved, and saved is the last durable one.
	revision, saved Revision
	// provisional means that the start offset comes from share.auto.offset.reset and was never
	// saved. New sets it, and pinStart clears it.
	provisional bool
	// givenUp outlasts the start offset. Restore fills it, and move adds each record that is archiving.
	givenUp givenUp
	// restoredStart is the start offset with which Restore has made the window, or 0.
	restoredStart int64
	// overdue outlasts a Queue. Expire adds to it while the window is watched, and a member's entries
	// go with its answers, or with ReleaseAll.
	overdue overdue

	// Watch resets the next three fields.
	watched bool // by a Queue
	// The saved state of a watched window has no gap below covered. Saved advances it.
	covered int64
	// journal holds the changes that the Queue has yet to apply, by ascending revision. move
	// appends to it, and Queue.Advance removes those that are saved.
	journal []change
}

// change is a transition other than an acquisition.
type change struct {
	Range
	to         state
	deliveries int16
	leased     bool // the lock that it ends was a lease
	revision   Revision
}

// New returns the window of a share partition that has no saved start offset.
func New(startOffset int64) *Window {
	return &Window{spanList: newSpanList(startOffset), provisional: true}
}

// StartOffset returns the first offset that is not finished.
func (w *Window) StartOffset() int64 { return w.pages[0].list[0].First }

// pinStart has a provisional start offset saved, or the next leader would reset it again.
func (w *Window) pinStart() {
	if w.provisional {
		w.provisional = false
		w.revision++
	}
}

// Truncate gives up the records below an offset, whatever their state.
func (w *Window) Truncate(offset int64) {
	if offset > w.StartOffset() {
		w.edit(Range{0, offset - 1}, func(s *span) { w.move(s, archived) })
		w.tidy()
	}
}

// Counts returns how many offsets from the start offset on are locked, and how many are finished.
func (w *Window) Counts() (locked, finished int64) { return w.total.locked, w.total.finished }

// maxExactSpans is the size of a queue's window from which it forgets how records were finished.
const maxExactSpans = 1024

// move changes a record's state and marks it as unsaved.
func (w *Window) move(s *span, to state) {
	w.revision++
	leased := s.leased
	s.state = to
	s.unsaved = w.revision
	s.unlock()
	if to != available {
		s.cohort = 0
	}
	if to == archiving {
		w.givenUp = w.givenUp.with(s.Range)
	}
	if w.watched && s.finished() && w.total.spans >= maxExactSpans {
		// Any number of records can finish behind one that waits. Saved with their own states and
		// counts, they would use up the coordinator's ranges; saved alike, they form one. These two
		// values override whatever the coordinator holds.
		s.state = archived
		s.deliveries = maxCount
	}
	if w.watched {
		w.journal = append(w.journal, change{s.Range, to, s.deliveries, leased, w.revision})
	}
}
