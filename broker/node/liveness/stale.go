package liveness

// A broker that does not follow the metadata believes that it still leads. Its consumers would get empty
// responses and no error, and new clients would take its metadata and end offsets for the current ones. So
// it refuses connections, at which every client tries another node.
//
// Closing a connection cannot be undone: a worker loses its job, and a producer repeats its writes. So a
// suspicion is not enough, and a broker that is fenced but follows the metadata closes nothing.

import (
	"errors"
	"math"
)

// The reasons of Decision.Stale.
var (
	ErrFenced = errors.New("the broker is fenced, and does not reach the active controller")
	ErrCutOff = errors.New("the broker has not reached most voters or most brokers for a whole session")
)

type staleness struct {
	// fencedAt is an offset at which a peer has found this broker fenced, or 0 once the broker has applied it.
	fencedAt int64
	toldMs   int64
	reason   error // as of the last Tick
}

// tell keeps the oldest offset, because the newest is always ahead.
func (s *staleness) tell(fencedAt, nowMs int64) {
	if s.fencedAt == 0 {
		s.fencedAt, s.toldMs = fencedAt, nowMs
	}
}

// catchUpMs is how much later than its peers a broker may apply the metadata.
func (d *Detector) catchUpMs() int64 { return d.intervalMs() / 2 }

func (d *Detector) nextStaleMs() int64 {
	if s := &d.staleness; s.fencedAt > 0 && s.reason == nil {
		return s.toldMs + d.catchUpMs()
	}
	return math.MaxInt64
}

func (d *Detector) stale(v View, nowMs int64) error {
	s := &d.staleness
	if v.AppliedOffset >= s.fencedAt {
		s.fencedAt = 0
	}
	awakeMs := d.awakeMs
	if s.reason != nil {
		awakeMs = never // a late timer must not let the clients in again
	}
	switch {
	case d.aloneSince(v, nowMs-d.SessionMs) && awakeMs <= nowMs-d.SessionMs:
		s.reason = ErrCutOff
	case s.fencedAt > 0 && (s.reason != nil || nowMs >= s.toldMs+d.catchUpMs()):
		s.reason = ErrFenced
	default:
		s.reason = nil
	}
	return s.reason
}

// aloneSince reports whether the nodes that have been silent since then could have replaced this broker.
// They could not if most voters have stopped, or if the brokers have only lost the controllers.
func (d *Detector) aloneSince(v View, sinceMs int64) bool {
	voters, silentVoters := len(d.voters), 0
	if d.isVoter {
		voters++
	}
	for _, p := range d.voters {
		if p.contactMs <= sinceMs {
			silentVoters++
		}
	}
	brokers, silentBrokers := 1, 0
	for _, p := range d.brokers {
		if isUnfenced(v.Image, p.id) {
			brokers++
			if p.contactMs <= sinceMs {
				silentBrokers++
			}
		}
	}
	return 2*silentVoters > voters && 2*silentBrokers >= brokers
}
