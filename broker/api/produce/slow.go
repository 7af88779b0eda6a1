package produce

import (
	"time"

	"sluice/broker/delayed"
)

const (
	// A write with acks=1 checks its followers after each quarter of its timeout, within these bounds.
	minCheckInterval, maxCheckInterval = 250 * time.Millisecond, 500 * time.Millisecond
	// minAcksOneWait leaves time to remove a follower, also during a change of the controller. Kafka
	// ignores the timeout with acks=1, so clients may send any value.
	minAcksOneWait = 5 * time.Second
)

// acksOneWait is the second step of a wait with acks=1. It has a follower removed from the ISR if that
// still lacks a batch which enough others had at the previous check. The time since the append would be
// no measure: under load all followers are late, and removing the last by a moment gains nothing.
type acksOneWait struct {
	call     *produceCall
	interval time.Duration
	left     time.Duration // of the timeout, when the current interval began
}

func newAcksOneWait(p *produceCall, timeout time.Duration) *acksOneWait {
	return &acksOneWait{call: p, interval: min(max(timeout/4, minCheckInterval), maxCheckInterval), left: max(timeout, minAcksOneWait)}
}

func (a *acksOneWait) park() { a.call.parkOnUnsettled(a, min(a.interval, a.left)) }

// Ready implements delayed.Operation.
func (a *acksOneWait) Ready(key delayed.Key) bool { return a.call.Ready(key) }

// Finish implements delayed.Operation.
func (a *acksOneWait) Finish(outcome delayed.Outcome) {
	p := a.call
	a.left -= a.interval
	if outcome != delayed.Expired || a.left <= 0 {
		p.finish()
		return
	}
	for i := range p.waiting {
		switch w := &p.waiting[i]; {
		case w.settled:
		case w.enough:
			w.replica.RemoveSlowFollowers(w.appended)
		default:
			w.enough = w.replica.EnoughHave(w.appended)
		}
	}
	a.park()
}
