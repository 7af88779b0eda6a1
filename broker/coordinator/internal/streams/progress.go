package streams

import (
	"maps"

	"sluice/protocol/logrecord"
)

// State has the values of logrecord.StreamsAssignment.State.
type State int8

// The states of a member.
const (
	Stable     State = iota + 1 // holds its whole target for its epoch
	Unrevoked                   // must revoke tasks before it reaches the target epoch
	Unreleased                  // waits for other members to revoke part of its target
)

// Progress is how far a member has converged to its target. Its sets are never modified.
type Progress struct {
	Epoch, PreviousEpoch int32
	State                State
	Assigned             Set // the tasks that the member was last sent
	Revoking             Set // withdrawn, but still the member's until it confirms
}

// DecodeProgress is the inverse of Progress.Record.
func DecodeProgress(v *logrecord.StreamsAssignment) Progress {
	since := max(v.MemberEpoch, 0)
	return Progress{v.MemberEpoch, v.PreviousMemberEpoch, State(v.State), Decode(&v.Assigned, since), Decode(&v.PendingRevocation, since)}
}

// Record returns the member's current-assignment record.
func (p Progress) Record() *logrecord.StreamsAssignment {
	return &logrecord.StreamsAssignment{
		MemberEpoch: p.Epoch, PreviousMemberEpoch: p.PreviousEpoch, State: int8(p.State),
		Assigned: p.Assigned.recordWithEpochs(), PendingRevocation: p.Revoking.recordWithEpochs(),
	}
}

// Equal reports whether p and q have the same record.
func (p Progress) Equal(q Progress) bool {
	return p.Epoch == q.Epoch && p.PreviousEpoch == q.PreviousEpoch && p.State == q.State &&
		maps.Equal(p.Assigned, q.Assigned) && maps.Equal(p.Revoking, q.Revoking)
}

// Reached reports whether the member holds exactly its target for the epoch.
func (p Progress) Reached(targetEpoch int32) bool { return p.State == Stable && p.Epoch == targetEpoch }

// Holds reports whether the member may be running r.
func (p Progress) Holds(r Replica) bool { return p.Assigned.Has(r) || p.Revoking.Has(r) }

// Next returns the next step towards target. owned is the member's report, nil if it sent none.
// Next revokes before it assigns, and never assigns a replica that is blocked by another member.
//
// A task that only changes its role stays with the member, which can then keep its stores open.
func (p Progress) Next(target Set, targetEpoch int32, owned Set, blocked func(Replica) bool) Progress {
	unconfirmed := func(revoking Set) bool { return len(revoking) > 0 && (owned == nil || revoking.Shared(owned) > 0) }
	if unconfirmed(p.Revoking) {
		return p
	}
	next := Progress{Epoch: p.Epoch, PreviousEpoch: p.Epoch, State: Unrevoked, Assigned: Set{}, Revoking: Set{}}
	if p.State == Unrevoked {
		next.Epoch++
	}
	for r, since := range p.Assigned {
		if target.Has(r) || target.Has(r.As(Active)) {
			next.Assigned[r] = since
			continue
		}
		next.Revoking[r] = since
		if demoted := r.As(Standby); target.Has(demoted) && !blocked(demoted) {
			next.Assigned[demoted] = 0
		}
	}
	if unconfirmed(next.Revoking) {
		return next
	}

	next.Epoch, next.State, next.Revoking = targetEpoch, Stable, nil
	for r := range target {
		switch {
		case next.Assigned.Has(r):
		case blocked(r):
			next.State = Unreleased
		case r.Role == Active:
			next.Assigned[r] = targetEpoch
			delete(next.Assigned, r.As(Standby))
			delete(next.Assigned, r.As(Warmup))
		default:
			next.Assigned[r] = 0
		}
	}
	return next
}
