package ownership

import (
	"time"

	"sluice/addon/bucket/term"
)

// CloneWatch tells a restart after a crash from a clone of a running cluster. The broker must store no
// heartbeat while it watches. The zero value has seen nothing.
type CloneWatch struct {
	claim      term.ID // at the first sample
	heartbeats map[string]term.Heartbeat
	since      time.Duration // when the first sample, or the last with a stranger's heartbeat, ended
	ownChanges int           // of this broker's heartbeat
}

// CloneWait returns the time within which a running writer stores a heartbeat. It is shorter than the wait of
// a take-over, which would otherwise take a restarted broker for gone.
func (o Observation) CloneWait() time.Duration { return o.period()*3/2 + heartbeatSlack }

// Judge takes the latest sample, and returns Alive if the original runs, or Silent if the term may decide.
// ownKey is that of this broker's heartbeat, and isPeers recognizes those of the cluster's other brokers.
func (w *CloneWatch) Judge(claim term.Claim, o Observation, ownKey string, isPeers func(string, term.Heartbeat) bool) Liveness {
	if w.claim.Number == 0 {
		*w = CloneWatch{claim: claim.ID, heartbeats: o.Last.Heartbeats, since: o.Last.Ended}
	}
	for key, h := range o.Last.Heartbeats {
		if h != w.heartbeats[key] && !isPeers(key, h) {
			w.since = o.Last.Ended
			if key == ownKey {
				w.ownChanges++
			}
		}
	}
	w.heartbeats = o.Last.Heartbeats
	switch {
	case w.ownChanges > 1: // one may be a request that the killed process had sent
		return Alive
	case claim.ID != w.claim: // another broker of this cluster knows that it is no clone
		return Silent
	case !claim.Current(o.Last.Newest) && !claim.Pending(o.Last.Newest), o.period() == 0:
		return Silent
	case o.Last.Began-w.since >= o.CloneWait():
		return Silent
	}
	return Undecided
}
