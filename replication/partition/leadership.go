package partition

import (
	"sluice/internal/assert"
	"sluice/protocol/record"
	"sluice/replication/isr"
)

// Registration is one partition's state in the cluster metadata.
type Registration struct {
	Replicas, ISR, Adding, Removing []BrokerID
	Leader                          BrokerID // NoBroker when none
	LeaderEpoch                     record.LeaderEpoch
	Epoch                           Epoch
	// Gone has the replicas that do not count for an unset minimum. Only the metadata of Epoch can tell.
	Gone []BrokerID
}

// State is one broker's view of a partition of which it holds a replica. It is not safe for concurrent use.
type State struct {
	local BrokerID
	// registration is the newest from the metadata or from an AlterPartition response. Its epochs
	// never fall.
	registration Registration
	// epochStartOffset is the log end offset at the start of the current leader epoch, or -1 on a
	// follower. Until the high watermark reaches it, the leader does not know which records are
	// committed.
	epochStartOffset int64
	// ledSince is the leader epoch in which this broker last became the leader. It has not followed
	// since, so no other leader's records have replaced its own.
	ledSince record.LeaderEpoch
	// highWatermark falls only on truncation.
	highWatermark int64
	proposal      *Proposal  // pending until Decided or a newer registration clears it
	followers     []follower // the other replicas, in the order of the assignment; kept by the leader only
}

// Change is the effect of a new registration on this broker.
type Change int8

const (
	// Stale: the registration is older than the current one and was ignored.
	Stale Change = iota
	// Unchanged: the leader and leader epoch are the same; the ISR may differ.
	Unchanged
	// Leads: this broker leads in a new leader epoch, which starts at its log end offset.
	Leads
	// Follows: another broker leads, or none, in a new leader epoch.
	Follows
)

// NewState returns the state before the first registration. It clamps the checkpointed high
// watermark to the log.
func NewState(local BrokerID, savedHighWatermark, logStartOffset, logEndOffset int64) *State {
	return &State{
		local:            local,
		registration:     Registration{Leader: NoBroker, LeaderEpoch: record.NoLeaderEpoch, Epoch: -1},
		epochStartOffset: -1,
		highWatermark:    min(max(savedHighWatermark, logStartOffset), logEndOffset),
	}
}

// Register applies a registration, after which AdvanceHighWatermark may make progress.
func (s *State) Register(r Registration, logEndOffset, nowMs int64) Change {
	// The metadata can trail an AlterPartition response. Going back to its ISR would commit records
	// without a replica that has joined since.
	if r.Epoch < s.registration.Epoch {
		return Stale
	}
	assert.That(r.LeaderEpoch >= s.registration.LeaderEpoch, "leader epoch went from %d back to %d", s.registration.LeaderEpoch, r.LeaderEpoch)
	ledBefore, newEpoch := s.Leads(), r.LeaderEpoch > s.registration.LeaderEpoch
	// Each election increments the epoch. If one was skipped, another broker may have led in
	// between, and the followers may have truncated their logs.
	skippedEpoch := r.LeaderEpoch > s.registration.LeaderEpoch+1
	if r.Epoch > s.registration.Epoch || newEpoch {
		s.proposal = nil // an equal epoch only echoes an earlier proposal's response
	}
	s.registration = r
	leads := s.Leads()
	if leads {
		s.assignFollowers(newEpoch, ledBefore && !skippedEpoch, logEndOffset, nowMs)
	} else {
		s.followers, s.epochStartOffset = nil, -1
	}
	switch {
	case leads && newEpoch:
		s.epochStartOffset = logEndOffset
		if !ledBefore {
			s.ledSince = r.LeaderEpoch
		}
		return Leads
	case newEpoch || (ledBefore && !leads):
		return Follows
	default:
		return Unchanged
	}
}

// SetGone replaces Registration.Gone, unless epoch is another than the registration's.
func (s *State) SetGone(gone []BrokerID, epoch Epoch) {
	if epoch == s.registration.Epoch {
		s.registration.Gone = gone
	}
}

// Leads reports whether this broker leads the partition.
func (s *State) Leads() bool { return s.registration.Leader == s.local }

// Registration returns the current registration, which the caller must not modify.
func (s *State) Registration() Registration { return s.registration }

// EpochStartOffset is where the current leader epoch starts in the leader's log, -1 while this
// broker does not lead.
func (s *State) EpochStartOffset() int64 { return s.epochStartOffset }

// OnlyReplica reports whether no other broker has a replica.
func (s *State) OnlyReplica() bool {
	return len(s.registration.Replicas) == 1 && s.registration.Replicas[0] == s.local
}

// NeedsMinimum reports whether a write is refused while the ISR is below its minimum. The next leader may lack
// what a leader has acknowledged alone, so acks=1 allows that only under a minimum that somebody has set.
func NeedsMinimum(acks int16, minimum int) bool {
	return acks == AcksAll || acks == 1 && minimum == isr.Unset
}

// CheckAppend reports whether the leader may append for q. minimum is the topic's min.insync.replicas.
func (s *State) CheckAppend(q AppendQuery, minimum int) error {
	if err := CheckLeader(s.local, s.registration.Leader, s.registration.LeaderEpoch, q.LeaderEpoch); err != nil {
		return err
	}
	// Another leader may have ended the transaction since it was verified, and this batch would
	// open one that no coordinator ends. The client's retry is verified again.
	verified := q.Verification.Required && q.Verification.AsOf >= 0
	if verified && q.Verification.LeaderEpoch < s.ledSince {
		return s.notLeader()
	}
	// The high watermark stands still, so the write would time out and yet stay in the log.
	if needed := s.effectiveMinimum(minimum); NeedsMinimum(q.RequiredAcks, minimum) && len(s.registration.ISR) < needed {
		return &NotEnoughReplicas{InSync: len(s.registration.ISR), Minimum: needed}
	}
	return nil
}

// CheckCommitted checks an acks=all write whose offsets are now below the high watermark. It fails
// if this broker has lost leadership, or the ISR has shrunk below minimum, since the append.
func (s *State) CheckCommitted(appendedIn record.LeaderEpoch, minimum int) error {
	// As a follower, this broker may have truncated the write. The committed records at its offsets
	// would then be another leader's.
	if !s.Leads() || appendedIn < s.ledSince {
		return s.notLeader()
	}
	if needed, inSync := s.effectiveMinimum(minimum), s.maximalISRSize(); inSync < needed {
		return &NotEnoughReplicas{InSync: inSync, Minimum: needed, Appended: true}
	}
	return nil
}

// effectiveMinimum returns what the topic's min.insync.replicas, or isr.Unset, means for this partition.
func (s *State) effectiveMinimum(minimum int) int {
	return isr.Minimum(minimum, s.registration.Replicas, s.registration.Adding, s.registration.Removing, s.registration.Gone)
}

// CheckEpoch compares a request's leader epoch with the current one. record.NoLeaderEpoch matches
// any.
func CheckEpoch(asked, current record.LeaderEpoch) error {
	switch {
	case asked == record.NoLeaderEpoch || asked == current:
		return nil
	case asked < current:
		return &FencedLeaderEpoch{Requested: asked, Current: current}
	default:
		return &UnknownLeaderEpoch{Requested: asked, Current: current}
	}
}

// CheckLeader is CheckEpoch, and also checks that this broker leads.
func CheckLeader(local, leader BrokerID, current, asked record.LeaderEpoch) error {
	if err := CheckEpoch(asked, current); err != nil {
		return err
	}
	if leader != local {
		return &NotLeader{LeaderID: leader, LeaderEpoch: current}
	}
	return nil
}

// UnderReplicated reports whether this broker leads with an ISR smaller than the replica set,
// excluding replicas that a reassignment is adding.
func (s *State) UnderReplicated() bool {
	return s.Leads() && isr.UnderReplicated(s.registration.Replicas, s.registration.Adding, s.registration.ISR)
}

// UnderMinimum reports whether this broker leads with an ISR below min.insync.replicas.
func (s *State) UnderMinimum(minimum int) bool {
	return s.Leads() && len(s.registration.ISR) < s.effectiveMinimum(minimum)
}
