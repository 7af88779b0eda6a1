package server

import (
	"runtime"
	"sync/atomic"
)

const (
	// minCohort is how many turns other connections must take during a yield for it to pay.
	minCohort = 4
	// maxSkipped is the most bursts that a connection ends without trying a yield. It keeps the cost of
	// those tries out of an idle broker's 99th percentile.
	maxSkipped = 255
)

// A cohort is the connections whose requests are ready at the same time. If each yields before it ends
// its burst, the broker first serves all the requests and then writes all the responses. The processor
// then runs the same code many times in a row, which makes small requests cheaper, and the
// producers of a partition share one wake-up of its fetches.
//
// The Go runtime does not say whether other goroutines are runnable, and a yield with none only wakes
// a thread. So a connection tries it, and backs off while it finds no cohort.
type cohort struct {
	turns atomic.Uint32 // yields begun and ended, and bursts ended without one; it wraps
}

// cohortMember is a connection's back-off. The reader goroutine owns it.
type cohortMember struct {
	pause int // bursts between the last yield and the next one; 0 if the last one found a cohort
	skip  int // the part of pause that remains
}

// join lets the other ready connections serve their requests, if there probably are some.
func (c *cohort) join(m *cohortMember) {
	before := c.turns.Add(1)
	if m.skip > 0 {
		m.skip--
		return
	}
	runtime.Gosched()
	others := c.turns.Add(1) - before - 1
	if others >= minCohort {
		m.pause = 0
		return
	}
	m.pause = min(2*m.pause+1, maxSkipped)
	m.skip = m.pause
}
