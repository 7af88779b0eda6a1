package replica

import "sync/atomic"

// activity tells periodic jobs whether any high watermark has moved, so that they need not visit
// every idle replica. A busy broker writes to it once between two calls of version.
type activity struct {
	moves   atomic.Uint64
	watched atomic.Bool // version sets it, and the next move clears it
}

// moved follows the change that it reports.
func (a *activity) moved() {
	if a.watched.Load() {
		a.watched.Store(false)
		a.moves.Add(1) // last: a version that has just set watched must still see a new count
	}
}

func (a *activity) version() uint64 {
	moves := a.moves.Load()
	a.watched.Store(true)
	return moves
}

func (r *Replica) setHighWatermark(offset int64) {
	if r.highWatermark.Swap(offset) != offset {
		r.set.activity.moved()
	}
}

// maxIdleTurns is how many turns in a row a Watch lets a job skip.
const maxIdleTurns = 11

// A Watch lets a job that reads every replica skip its turns while the broker is idle. The zero value
// skips none at first. It is for one goroutine.
type Watch struct {
	version uint64
	skips   int // that are left
}

// Idle reports whether no high watermark has moved since it last returned false. It also returns
// false now and then, so that the job catches up with changes of other kinds.
func (w *Watch) Idle(s *Set) bool {
	version := s.activity.version()
	if version == w.version && w.skips > 0 {
		w.skips--
		return true
	}
	*w = Watch{version, maxIdleTurns}
	return false
}
