package ownership

// A broker that starts on a copy of a running broker's disks has the same claim as that original, and its disks
// look like those after a crash. Only the store tells the two cases apart: an original goes on storing
// heartbeats. So after a crash a broker stores none, and first watches those of the others.

import (
	"time"

	"sluice/addon/bucket/term"
)

// CloneWatch sums up the samples of such a broker. The zero value has none.
type CloneWatch struct {
	firstClaim term.ID     // the cluster's claim at the first sample
	claim      term.Claim  // and at the last
	seen       Observation // up to the last sample
	// quietSince is the end of the last sample in which a heartbeat other than a peer's had changed, or
	// else of the first sample.
	quietSince time.Duration
	ownChanges int // counts the samples in which this broker's own heartbeat had changed
}

// With returns the watch after another sample, which is seen.Last. ownKey is that of this broker's
// heartbeat, and isPeers recognizes those of the cluster's other brokers.
func (w CloneWatch) With(claim term.Claim, seen Observation, ownKey string, isPeers func(string, term.Heartbeat) bool) CloneWatch {
	if w.firstClaim.Number == 0 {
		return CloneWatch{firstClaim: claim.ID, claim: claim, seen: seen, quietSince: seen.Last.Ended}
	}
	for key, h := range seen.Last.Heartbeats {
		if h == w.seen.Last.Heartbeats[key] || isPeers(key, h) {
			continue
		}
		w.quietSince = seen.Last.Ended
		if key == ownKey {
			w.ownChanges++
		}
	}
	w.claim, w.seen = claim, seen
	return w
}

// Judge returns Alive if the original runs, and Silent if the broker may go on to the usual check of its term.
func (w CloneWatch) Judge() Liveness {
	last := w.seen.Last
	switch {
	case w.ownChanges > 1: // one change may be a request that the killed process had sent
		return Alive
	case w.claim.ID != w.firstClaim: // another broker of this cluster has begun a term, so it has ruled out a clone
		return Silent
	case !w.claim.Current(last.Newest) && !w.claim.Pending(last.Newest): // the check of the term decides
		return Silent
	case w.seen.period() == 0: // the writer stores no heartbeats, so waiting would show nothing
		return Silent
	case last.Began-w.quietSince >= w.seen.CloneWait():
		return Silent
	}
	return Undecided
}

// CloneWait returns the time within which a running writer stores a heartbeat. It is shorter than the wait of
// a take-over, which would otherwise take a restarted broker for gone.
func (o Observation) CloneWait() time.Duration { return o.period()*3/2 + heartbeatSlack }
