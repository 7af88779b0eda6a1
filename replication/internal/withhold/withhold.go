// Package withhold decides what a replica does when the controller elects it although its log may
// lack committed records. It is a deterministic core; package replica drives it.
//
// The controller knows nothing about logs, so it elects the last ISR member even if that replica's
// files are gone. Such a replica withholds leadership: it serves no request, so no follower
// truncates. The followers' Fetch requests still show where their logs end. The replica compares
// them with its own, and either starts to lead or hands the partition to the most complete one.
// A handover goes only to a strictly better log, so handovers end even if every replica is short.
//
// After a crash that should have lost nothing, the replica is Vouched: it has every committed record
// unless its disk has deceived it. It then waits only for the peers that are up, and for as many as it
// needs to commit, so that two of three replicas serve.
package withhold

import (
	"slices"

	"sluice/protocol/ext/losswire"
	"sluice/protocol/record"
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
	InELR    bool               // the controller counts on it to have every committed record
	Online   bool               // its directory is online, and it has not declined to lead
	Reported bool               // it has fetched in this leader epoch and broker epoch, so Log is valid
	Log      partition.Position // its log up to the first gap that it has not accepted
	History  *losswire.History  // of Log; nil if the peer runs Kafka or release 0.10
}

// eligible reports whether the controller could elect the peer now.
func (p Peer) eligible() bool { return p.InELR && p.Serving && p.Online }

// extends reports whether the peer has every record of a log, and more. Without a History, a more complete
// log is assumed to.
func (p Peer) extends(log partition.Position) bool {
	return p.History == nil || p.Log.LogEndOffset > log.LogEndOffset && p.has(log)
}

// has reports whether a peer with a History has every record of a log.
func (p Peer) has(log partition.Position) bool {
	switch {
	case p.Log.LogEndOffset < log.LogEndOffset:
		return false
	case log.LogEndOffset <= p.History.HighWatermark:
		return true
	}
	return log.LastEpoch != record.NoLeaderEpoch && p.History.EpochAt(log.LogEndOffset-1) == log.LastEpoch
}

// contests reports whether the peer has records of a later epoch in place of the last ones of a log.
func (p Peer) contests(log partition.Position) bool {
	knowsEpochs := p.History != nil && log.LastEpoch != record.NoLeaderEpoch
	return knowsEpochs && !p.has(log) && p.History.EpochAt(p.Log.LogEndOffset-1) > log.LastEpoch
}

// View is the input of a decision.
type View struct {
	// Doubt is never None: a trusted replica leads without a decision.
	Doubt Doubt
	// Vouched means that the only doubt is a crash of a broker that had synced every acknowledged record.
	Vouched bool
	// MinInSync is the number of replicas that the partition needs to commit.
	MinInSync int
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

// Decide returns the next action of an elected replica, and the peer to nominate. The caller has acted
// on Refuter.
//
//  1. Step down for a peer that the controller has more reason to trust. That needs no comparison, so
//     no wait.
//  2. Wait for the silent peers, since any of them may have the best log. If one stays silent, a known
//     loss waits for the operator. An unverified log goes on without that peer, unless it is Alone or
//     unheard.
//  3. Only then compare the logs.
func (v View) Decide() (Action, partition.BrokerID) {
	seconded := v.seconded()
	waiting := v.anyPeer(func(p Peer) bool { return !p.Reported && (p.Serving || !seconded) })
	switch {
	case v.Blocked(), v.anyPeer(func(p Peer) bool { return p.InISR || p.eligible() && !v.Vouched }):
		return StepDown, partition.NoBroker
	case waiting && v.WaitedMs < v.TimeoutMs:
		return Wait, partition.NoBroker
	case waiting && (v.Doubt > Unverified || v.unheard() || v.aloneAmong(func(p Peer) bool { return p.Reported })):
		return StepDown, partition.NoBroker
	}
	if id := v.best(); id != partition.NoBroker {
		return Nominate, id
	}
	return Lead, partition.NoBroker
}

// Refuter returns a peer whose committed records prove that a Vouched log has lost some, or NoBroker.
// That peer may have been behind as well, so it is no substitute for an eligible one that is down.
func (v View) Refuter() partition.BrokerID {
	for _, p := range v.Peers {
		if !v.Vouched || !p.Reported || p.History == nil {
			continue
		}
		committedEnd, epoch := p.History.HighWatermark, p.History.CommittedEpoch
		// An unclean election leaves committed records of an earlier epoch behind, which refute nothing.
		replaced := epoch != record.NoLeaderEpoch && epoch < v.Log.LastEpoch
		laterEpoch := v.Log.LastEpoch != record.NoLeaderEpoch && epoch > v.Log.LastEpoch
		if laterEpoch || committedEnd > v.Log.LogEndOffset && !replaced {
			return p.ID
		}
	}
	return partition.NoBroker
}

// seconded reports whether enough peers have a Vouched log's committed records to stand in for those
// that are down. One that contests the log cannot, because only the others can tell which is right.
func (v View) seconded() bool {
	return v.Vouched && v.countPeers(func(p Peer) bool { return v.isWitness(p) && !p.contests(v.Log) }) >= max(1, v.MinInSync-1)
}

// isWitness reports whether a peer has shown a log that reaches the end of the local committed records.
func (v View) isWitness(p Peer) bool { return p.Reported && p.Log.LogEndOffset >= v.CommittedEnd }

// overruledBy reports whether a peer that contests a Vouched log has every committed record. If a commit
// needs two replicas, each is on some peer, so this one must have all that the others have. The local
// log then ends with records that were never committed, and its disk may have dropped their truncation.
func (v View) overruledBy(p Peer) bool {
	if v.MinInSync < 2 || !p.contests(v.Log) {
		return false
	}
	replacesCommitted := p.History.EpochAt(v.CommittedEnd-1) > v.Log.LastEpoch
	return !replacesCommitted && !v.anyPeer(func(other Peer) bool { return !v.isWitness(other) || !p.has(other.Log) })
}

// unheard reports whether no peer has reported although one could. This broker is then probably the one
// that is cut off. If it led with a short log, the peers would truncate once they reach it.
func (v View) unheard() bool {
	return v.anyPeer(func(p Peer) bool { return p.Serving && p.Online }) && !v.anyPeer(func(p Peer) bool { return p.Reported })
}

// Alone reports whether an eligible peer is down, and too few others are up to check a Vouched log. If
// that log led and were short, the eligible peer would truncate when it returns. The wait costs no
// write, because so few replicas could not commit one.
func (v View) Alone() bool { return v.aloneAmong(func(p Peer) bool { return p.Serving }) }

func (v View) aloneAmong(present func(Peer) bool) bool {
	return v.Vouched && v.anyPeer(func(p Peer) bool { return p.InELR && !present(p) }) && 1+v.countPeers(present) < v.MinInSync
}

// Blocked reports whether the replica needs an absent peer or the operator before it can decide.
func (v View) Blocked() bool {
	if len(v.Peers) == 0 {
		return v.Doubt == Damaged
	}
	return v.Doubt > Unverified && v.anyPeer(func(p Peer) bool { return !p.Serving })
}

func (v View) anyPeer(f func(Peer) bool) bool { return slices.ContainsFunc(v.Peers, f) }

func (v View) countPeers(f func(Peer) bool) (count int) {
	for _, p := range v.Peers {
		if f(p) {
			count++
		}
	}
	return count
}

// best returns the peer with the most complete log, or NoBroker if none beats the local log.
//
// A Vouched log yields only to one that extends or overrules it. A later epoch is not enough: a
// short-lived leader may have written it over records that a still later one has committed, without a
// record of its own.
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
		if v.isWitness(p) && compare(p.Log, best) > 0 && (!v.Vouched || p.extends(v.Log) || v.overruledBy(p)) {
			id = p.ID
			best = p.Log
		}
	}
	return id
}
