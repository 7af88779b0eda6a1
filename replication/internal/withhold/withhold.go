// Package withhold decides what a replica does when the controller elects it although its log may
// lack committed records. It is a deterministic core; package replica drives it.
//
// The controller knows nothing about logs, so it elects the last ISR member even if that replica's
// files are gone. Such a replica withholds leadership: it serves no request, so no follower
// truncates. The followers' Fetch requests still show where their logs end. The replica compares
// them with its own, and either starts to lead or hands the partition to the most complete one.
// A handover goes only to a strictly better log, so handovers end even if every replica is short.
package withhold

import (
	"slices"

	"sluice/replication/partition"
)

// Doubt is how strong the evidence is that a log lacks committed records.
type Doubt int8

const (
	// None means that the log is trusted.
	None Doubt = iota
	// Unverified means that the broker stopped uncleanly, so the checkpoints are too old to prove
	// the log complete. The replica waits for its peers only briefly.
	Unverified
	// Short means that records are missing, which a power failure could explain. The replica waits
	// for all of its peers. If it has none, it leads.
	Short
	// Damaged means that flushed records are missing. The replica waits for all of its peers. If it
	// has none, it waits for the operator.
	Damaged
)

// Peer is another replica of the partition.
type Peer struct {
	ID       partition.BrokerID
	Serving  bool               // its broker is neither fenced nor shutting down
	InISR    bool               // a leader saw it catch up, or this replica has nominated it
	Eligible bool               // it is in the ELR, and the controller could elect it now
	Reported bool               // it has fetched in this leader epoch and broker epoch, so Log is valid
	Log      partition.Position // its log up to the first gap that it has not accepted
}

// View is the input of a decision.
type View struct {
	// Doubt is never None: a trusted replica leads without a decision.
	Doubt Doubt
	// Log is the local log up to the first gap that it has not accepted.
	Log partition.Position
	// CommittedEnd is the end of the local committed records. It exceeds Log.LogEndOffset if some
	// follow a gap. A peer that ends before it is not complete either, and is not preferred.
	CommittedEnd int64
	// Peers holds all other assigned replicas, whether or not they have reported.
	Peers []Peer
	// WaitedMs is the time since the election, and TimeoutMs the limit for peers to report.
	WaitedMs, TimeoutMs int64
}

// Action is the outcome of a decision.
type Action int8

const (
	// Wait for more peers to report.
	Wait Action = iota
	// Lead with the local log.
	Lead
	// Nominate a peer by adding it to the ISR. The next decision is StepDown.
	Nominate
	// StepDown so that the controller elects another replica or takes the partition offline.
	StepDown
)

// Decide returns the next action of an elected replica, and the peer to nominate.
//
//  1. Step down for a peer that the controller vouches for. That needs no comparison, so no wait.
//  2. Wait for the silent peers, since any of them may have the best log. If one stays silent, a
//     known loss waits for the operator, and an unverified log goes on without that peer.
//  3. Only then compare the logs.
func (v View) Decide() (Action, partition.BrokerID) {
	waiting := v.anyPeer(func(p Peer) bool { return !p.Reported })
	switch {
	case v.Blocked(), v.anyPeer(func(p Peer) bool { return p.InISR || p.Eligible }):
		return StepDown, partition.NoBroker
	case waiting && v.WaitedMs < v.TimeoutMs:
		return Wait, partition.NoBroker
	case waiting && v.Doubt > Unverified:
		return StepDown, partition.NoBroker
	}
	if id := v.best(); id != partition.NoBroker {
		return Nominate, id
	}
	return Lead, partition.NoBroker
}

// Blocked reports whether the replica needs an absent peer or the operator before it can decide.
func (v View) Blocked() bool {
	if len(v.Peers) == 0 {
		return v.Doubt == Damaged
	}
	return v.Doubt > Unverified && v.anyPeer(func(p Peer) bool { return !p.Serving })
}

func (v View) anyPeer(f func(Peer) bool) bool { return slices.ContainsFunc(v.Peers, f) }

// best returns the peer with the most complete log, or NoBroker if none beats the local log.
func (v View) best() partition.BrokerID {
	logs := []partition.Position{v.Log}
	for _, p := range v.Peers {
		if p.Reported {
			logs = append(logs, p.Log)
		}
	}
	compare := partition.Completeness(logs)
	id, best := partition.NoBroker, v.Log
	for _, p := range v.Peers {
		if p.Reported && p.Log.LogEndOffset >= v.CommittedEnd && compare(p.Log, best) > 0 {
			id = p.ID
			best = p.Log
		}
	}
	return id
}
