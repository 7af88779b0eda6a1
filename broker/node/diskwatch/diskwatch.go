// Package diskwatch decides what a node does about a disk that has stalled or is far too slow. Such a
// node still answers, so neither its session nor its pulses end. Decision 19 in docs/develop/decisions
// has the reasons.
//
// All limits are parts of one timeout, T, which is 2 s by default.
//
//  1. A directory is stalled if it has work and completes no sync for T. It is slow if it has work and
//     completes no sync within T/4 for 1.5 T. Meanwhile the driver syncs one block of its own, a probe,
//     so a long sync on a disk that progresses is neither.
//  2. A node acts only if others are known to be good: each of their directories has just completed a
//     sync within T/8, and none has been troubled for T. An idle node probes when another is troubled.
//     So nodes on one volume all stay, and so does a single node.
//  3. The active controller resigns if its metadata directory is stalled or slow, or if another stalled
//     directory blocks it: it has been applying one change of the metadata for T/2.
//  4. A broker has itself fenced. If that would stop a partition that it can still serve, it only yields
//     the partitions that can do without it, for as long as it can follow the metadata.
//  5. It returns after a time without trouble, which package hold chooses.
//
// A Watch is a deterministic core. It is not safe for concurrent use.
package diskwatch

import (
	"slices"

	"sluice/broker/node/hold"
	"sluice/protocol/uuid"
	"sluice/replication/metadata"
)

// A Stance is how far a broker takes part in its partitions.
type Stance uint8

// The stances.
const (
	Serve Stance = iota
	Yield        // it leaves the partitions that have enough other replicas in sync
	Leave        // it has itself fenced
)

// A Dir is a log directory, the metadata directory or both.
type Dir struct {
	ID       uuid.UUID // zero unless it is a log directory
	Metadata bool
}

// A Decision is the result of a Tick.
type Decision struct {
	Stance Stance
	Resign bool  // as the active controller, if the node is that
	Probe  []int // the directories that need a probe, unless they have one running
	// Idle means that no Tick is needed until an operation begins or Hear asks for one.
	Idle bool
}

// A Watch is one node's view of its own disks and those of the others. All times are on one monotonic
// clock.
type Watch struct {
	id     metadata.BrokerID
	limits limits
	dirs   []directory
	peers  peers
	tickMs int64 // of the last Tick

	stance Stance
	hold   hold.Hold // begins when the stance ceases to be Serve
}

// never is long before any time, and far from an overflow.
const never = -1 << 60

// New returns the watch of a node without trouble.
func New(id metadata.BrokerID, dirs []Dir, timeoutMs, nowMs int64) *Watch {
	w := &Watch{id: id, limits: limitsOf(timeoutMs), peers: newPeers(), tickMs: nowMs}
	for _, d := range dirs {
		w.dirs = append(w.dirs, directory{Dir: d, promptMs: never, troubledMs: never, stalledMs: never})
	}
	return w
}

// IntervalMs is the time between two Ticks.
func (w *Watch) IntervalMs() int64 { return w.limits.intervalMs }

// Tick takes a sample of each directory, in the order of New.
func (w *Watch) Tick(samples []Sample, c Cluster, nowMs int64) Decision {
	for i := range w.dirs {
		w.dirs[i].observe(samples[i], w.limits, w.tickMs, nowMs)
	}
	w.tickMs = nowMs
	w.decide(c, nowMs)

	wantsProof := w.stance != Serve || w.peers.anyTroubled(nowMs-w.limits.timeoutMs)
	d := Decision{Stance: w.stance, Idle: !wantsProof}
	for i := range w.dirs {
		dir := &w.dirs[i]
		if dir.needsProbe(w.limits, wantsProof, nowMs) {
			d.Probe = append(d.Probe, i)
		}
		d.Idle = d.Idle && !samples[i].Running && !samples[i].Synced
		delaysMetadata := dir.Metadata && dir.condition >= Slow || w.blocksApply(dir, c)
		d.Resign = d.Resign || delaysMetadata && w.hasQuorum(c.Voters, false, nowMs)
	}
	return d
}

// blocksApply reports whether applying the metadata seems to wait for a directory. It does so to create or
// delete a log there, and for the lock of a replica whose write hangs.
func (w *Watch) blocksApply(d *directory, c Cluster) bool {
	return d.condition == Stalled && c.ApplyingMs >= w.limits.troubledMs
}

// health sums up the directories.
type health struct {
	worst                 Condition
	troubledMs, stalledMs int64 // when any was last so, or never
	metadataStalled       bool
	applyBlocked          bool
}

func (w *Watch) health(c Cluster) health {
	h := health{troubledMs: never, stalledMs: never}
	for _, d := range w.dirs {
		h.worst, h.troubledMs, h.stalledMs = max(h.worst, d.condition), max(h.troubledMs, d.troubledMs), max(h.stalledMs, d.stalledMs)
		h.metadataStalled = h.metadataStalled || d.Metadata && d.condition == Stalled
		h.applyBlocked = h.applyBlocked || w.blocksApply(&d, c)
	}
	return h
}

func (w *Watch) decide(c Cluster, nowMs int64) {
	h := w.health(c)
	switch {
	case w.stance != Serve && w.hold.Over(h.troubledMs, nowMs):
		w.stance = Serve
		w.hold.End(nowMs)
	case w.stance == Leave:
		// Another node has failed since, or the disk works again for a partition that has no other replica.
		works := nowMs-h.stalledMs >= 2*w.limits.timeoutMs
		if works && w.stakes(c, func(metadata.BrokerID) bool { return true }).Needed {
			w.stance = Yield
		}
	case h.worst == Stalled, h.worst == Slow && w.stance == Serve:
		w.withdraw(c, h, nowMs)
	}
}

// withdraw takes the stance for a bad disk, if that helps.
func (w *Watch) withdraw(c Cluster, h health, nowMs int64) {
	// Without a quorum, the request would wait for the disk, and fence the broker when that has recovered.
	if !w.hasQuorum(c.Voters, !h.metadataStalled, nowMs) {
		return
	}
	s := w.stakes(c, func(id metadata.BrokerID) bool { return w.peers.good(id, nowMs-w.limits.reportMs) })
	if othersTakeOver := s.Replaceable || s.Empty && s.Others > 0; !othersTakeOver {
		return
	}
	if w.stance == Serve {
		w.hold.Begin(w.limits.timeoutMs, nowMs)
	}
	w.stance = Leave
	if followsMetadata := !h.metadataStalled && !h.applyBlocked; s.Needed && followsMetadata {
		w.stance = Yield
	}
}

// hasQuorum reports whether most voters have good disks.
func (w *Watch) hasQuorum(voters []metadata.BrokerID, withSelf bool, nowMs int64) bool {
	count := 0
	for _, id := range voters {
		if id == w.id && withSelf || id != w.id && w.peers.good(id, nowMs-w.limits.reportMs) {
			count++
		}
	}
	return 2*count > len(voters)
}

// Condition returns a directory's condition at the last Tick, and for how long it has completed no sync.
func (w *Watch) Condition(dir int) (c Condition, silentMs int64) {
	return w.dirs[dir].condition, w.dirs[dir].silentMs
}

// Troubled reports whether any directory is at least Troubled.
func (w *Watch) Troubled() bool {
	return slices.ContainsFunc(w.dirs, func(d directory) bool { return d.condition >= Troubled })
}
