// Package logplan is the deterministic core of the restore of one partition. It treats the store as one
// more replica: it compares the replicas' logs with the store's, and chooses the next step.
//
// A log changes only while the partition has no leader, so no producer can take the offsets that come
// back. The driver carries out one step, looks again, and repeats that until the step is Finish.
package logplan

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"sluice/protocol/record"
	"sluice/replication/metadata"
)

// Replica is a broker's part in a partition.
type Replica struct {
	ID       metadata.BrokerID
	InSync   bool
	Eligible bool // it is in the ELR
	// Expected means that the broker and the replica's directory are online, so a Log will come.
	Expected bool
	// Lost means that the broker runs without the replica's directory. It opens no log until it is given another.
	Lost bool
	Log  *Log // nil if the broker has not described it in the partition's leader epoch
}

// Partition is one view of a partition.
type Partition struct {
	Stored      Stored
	Leader      metadata.BrokerID
	LeaderEpoch record.LeaderEpoch
	Replicas    []Replica
	// AcceptLoss allows an election although a replica that may have later records is absent.
	AcceptLoss bool
	// Mirrored means that a mirror copies the markers. The replica ignores any other, so an abort would stay due.
	Mirrored bool
}

// Finding is how the partition as a whole compares with the store.
type Finding struct {
	Relation Relation
	Best     Replica // whose log has that relation; zero if no replica has a log
	// From is the first offset of the store that the partition lacks, unless it Holds them all.
	From int64
	// Absent lists the replicas that may have more records than both Best and the store.
	Absent []metadata.BrokerID
	// Abort means that the log ends with transactions whose markers will never come.
	Abort bool
}

// Absentees names the brokers of Absent.
func (f Finding) Absentees() string {
	names := make([]string, len(f.Absent))
	for i, id := range f.Absent {
		names[i] = fmt.Sprint("broker ", id)
	}
	return strings.Join(names, " or ")
}

func (p Partition) where(keep func(Replica) bool) []Replica {
	return slices.DeleteFunc(slices.Clone(p.Replicas), func(r Replica) bool { return !keep(r) })
}

func (p Partition) lost() []Replica { return p.where(func(r Replica) bool { return r.Lost }) }

// authorities returns the replicas that have every record which the partition has kept. It is empty if
// only an unclean election can give the partition a leader.
func (p Partition) authorities() []Replica {
	if leader := p.where(func(r Replica) bool { return r.ID == p.Leader && r.Log != nil && r.Log.Leads }); len(leader) > 0 {
		return leader
	}
	isr := p.where(func(r Replica) bool { return r.InSync })
	if slices.ContainsFunc(isr, func(r Replica) bool { return r.Log == nil || r.Log.Incomplete }) {
		return nil
	}
	return isr
}

// Assess compares the partition with the store.
func (p Partition) Assess() (f Finding) {
	s, candidates := p.Stored, p.authorities()
	if len(candidates) == 0 {
		candidates = p.where(func(r Replica) bool { return r.Log != nil })
		for _, r := range p.where(func(r Replica) bool { return r.Log == nil }) {
			f.Absent = append(f.Absent, r.ID)
		}
	}
	if len(candidates) == 0 {
		// Otherwise only an election would be left, and the empty leader would take the store's offsets.
		if len(p.lost()) > 0 && s.Compare(&Log{}) == Behind {
			f.Relation = Behind
			f.From = s.StartOffset
		}
		return f
	}
	slices.SortStableFunc(candidates, bestFirst)
	// The best log that is not behind decides. Otherwise the store would replace what has been written since.
	decisive := slices.IndexFunc(candidates, func(r Replica) bool { return s.Compare(r.Log) != Behind })
	f.Best = candidates[max(decisive, 0)]
	l := f.Best.Log
	f.Relation = s.Compare(l)
	f.Abort = f.Relation == Holds && l.Leads && l.EndOffset == s.EndOffset && s.Open > 0 && !p.Mirrored
	f.From = s.StartOffset
	switch {
	case s.Copy && f.Relation == Behind:
		f.From = max(f.From, l.EndOffset)
	case !l.Differs:
		f.From = max(f.From, s.sharedEnd(l))
	}
	return f
}

// bestFirst prefers a log without a known loss among equals, because it leads without waiting for the others.
func bestFirst(a, b Replica) int {
	doubt := func(r Replica) int {
		if r.Log.Incomplete {
			return 1
		}
		return 0
	}
	return cmp.Or(cmp.Compare(b.Log.lastEpoch(), a.Log.lastEpoch()), cmp.Compare(b.Log.EndOffset, a.Log.EndOffset), cmp.Compare(doubt(a), doubt(b)))
}

// Action is the kind of a step.
type Action int8

// The actions.
const (
	Wait        Action = iota // look again
	TakeOffline               // take the leader away, and keep the ISR
	Recreate                  // give the lost targets empty logs, without an election
	RaiseEpoch                // raise the leader epoch above the store's
	Fill                      // give the targets the store's log
	BringOnline               // elect a member of the ISR
	Elect                     // elect Best, in an unclean election
	Finish                    // list the store's segments in the catalog, and abort what is open

	RefuseDiverged // the partition has other records at the store's offsets
	RefuseOffline  // the store has nothing that would justify an election
	RefuseAbsent   // an election needs AcceptLoss
	RefuseLost     // so does Recreate, because the directory may return
)

// Step is what the driver does next.
type Step struct {
	Action Action
	Finding
	Targets []Replica // of Recreate and Fill
	// StartOffset is the log start offset of the targets after Fill.
	StartOffset int64
}

// Next returns the next step.
func (p Partition) Next() Step {
	step := Step{Finding: p.Assess()}
	switch {
	case len(p.authorities()) == 0 && slices.ContainsFunc(p.Replicas, func(r Replica) bool { return r.Expected && r.Log == nil }):
		step.Action = Wait // a replica that is only slow would count as absent
	case p.Leader != metadata.NoBroker:
		step.Action = p.whileOnline(step.Finding)
	default:
		p.whileOffline(&step)
	}
	return step
}

func (p Partition) whileOnline(f Finding) Action {
	switch {
	case f.Relation == Behind:
		return TakeOffline
	case f.Relation == Diverged:
		return RefuseDiverged
	case f.Relation == Holds && f.Best.Log.Leads:
		return Finish
	}
	return Wait // the leader is waiting for the other replicas
}

func (p Partition) whileOffline(step *Step) {
	s, clean := p.Stored, len(p.authorities()) > 0
	// Every replica that the controller can elect needs the records. The others fetch them.
	targets := p.where(func(r Replica) bool {
		return r.Log != nil && s.Compare(r.Log) == Behind && (!clean || r.InSync || r.Eligible)
	})
	switch {
	case step.Relation == Diverged && clean:
		step.Action = BringOnline // a write may have come just before TakeOffline
	case step.Relation == Diverged:
		step.Action = RefuseDiverged
	case step.Relation == Unknown, !clean && step.Relation == Holds && step.Best.Log.EndOffset > s.EndOffset:
		step.Action = RefuseOffline
	case step.Best.Log == nil && !p.AcceptLoss:
		step.Action = RefuseLost
	case step.Best.Log == nil:
		step.Action = Recreate
		step.Targets = p.lost()
	case len(targets) > 0 && p.LeaderEpoch < s.LastEpoch:
		step.Action = RaiseEpoch // or the next leader would write in an epoch before its log's last
	case len(targets) > 0:
		step.Action = Fill
		step.Targets = targets
		step.StartOffset = p.startOffset()
	case clean:
		step.Action = BringOnline
	case len(step.Absent) > 0 && !p.AcceptLoss:
		step.Action = RefuseAbsent
	default:
		step.Action = Elect
	}
}

// startOffset keeps deleted what a replica has deleted since the store's state.
func (p Partition) startOffset() int64 {
	start := p.Stored.StartOffset
	for _, r := range p.Replicas {
		if r.Log != nil && p.Stored.Compare(r.Log) != Diverged {
			start = max(start, r.Log.StartOffset)
		}
	}
	return min(start, p.Stored.EndOffset)
}
