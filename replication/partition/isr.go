package partition

import (
	"slices"

	"sluice/protocol/record"
)

// Proposal is an ISR change sent to the controller (KIP-497). At most one is pending: a second
// would make the leader forget a replica that the first may have added.
type Proposal struct {
	// ISR is the complete new ISR in assignment order, with broker epochs.
	ISR []ISRMember
	// LeaderEpoch and Epoch identify the registration that the proposal replaces.
	LeaderEpoch record.LeaderEpoch
	Epoch       Epoch
	// Grows is true for an expansion, and Keeps for the same ISR. Any other proposal is a shrink.
	Grows, Keeps bool

	joins BrokerID // the added replica, if Grows
}

// ISRMember is a broker and its epoch, which is AnyBrokerEpoch until it has fetched.
type ISRMember struct {
	Broker BrokerID
	Epoch  BrokerEpoch
}

// ProposeGrowth proposes to add an eligible replica that has reached both the high watermark and
// the start of this leader epoch. It returns nil otherwise, or if a proposal is pending. localEpoch
// is this broker's epoch.
func (s *State) ProposeGrowth(id BrokerID, members Members, localEpoch BrokerEpoch) *Proposal {
	f := s.follower(id)
	if s.proposal != nil || f == nil || s.inSync(id) {
		return nil
	}
	// An ISR member may be elected, so it needs every committed record. A new leader's high
	// watermark can trail its predecessor's, so any record before this epoch may be committed.
	if f.logEndOffset < max(s.highWatermark, s.epochStartOffset) {
		return nil
	}
	if !f.eligible(members) {
		return nil
	}
	f.slowness.slow = false
	return s.propose(func(one BrokerID) bool { return s.inSync(one) || one == id }, localEpoch, id)
}

// ProposeShrink proposes to remove the replicas that have lagged for more than lagTimeMaxMs. It
// returns nil if there are none or a proposal is pending.
func (s *State) ProposeShrink(logEndOffset, nowMs, lagTimeMaxMs int64, localEpoch BrokerEpoch) *Proposal {
	if s.proposal != nil {
		return nil
	}
	return s.proposeWithout(s.OutOfSync(logEndOffset, nowMs, lagTimeMaxMs), localEpoch)
}

func (s *State) proposeWithout(lagging []BrokerID, localEpoch BrokerEpoch) *Proposal {
	if len(lagging) == 0 {
		return nil
	}
	return s.propose(func(one BrokerID) bool { return s.inSync(one) && !slices.Contains(lagging, one) }, localEpoch, NoBroker)
}

// ProposeRecovered proposes the current ISR, because any proposal tells the controller that the
// leader has recovered from an unclean election (KIP-704). It returns nil if one is pending.
func (s *State) ProposeRecovered(localEpoch BrokerEpoch) *Proposal {
	if s.proposal != nil {
		return nil
	}
	p := s.propose(s.inSync, localEpoch, NoBroker)
	p.Keeps = true
	return p
}

func (s *State) propose(in func(BrokerID) bool, localEpoch BrokerEpoch, joins BrokerID) *Proposal {
	p := &Proposal{LeaderEpoch: s.registration.LeaderEpoch, Epoch: s.registration.Epoch, Grows: joins != NoBroker, joins: joins}
	for _, id := range s.registration.Replicas {
		if !in(id) {
			continue
		}
		m := ISRMember{Broker: id, Epoch: AnyBrokerEpoch}
		if id == s.local {
			m.Epoch = localEpoch
		} else if f := s.follower(id); f.brokerEpoch != noBrokerEpoch {
			m.Epoch = f.brokerEpoch
		}
		p.ISR = append(p.ISR, m)
	}
	s.proposal = p
	return p
}

// Proposed reports whether p is still pending. A newer registration cancels it.
func (s *State) Proposed(p *Proposal) bool { return s.proposal == p }

// Verdict is the outcome of a proposal.
type Verdict int8

const (
	// Taken: the controller applied the proposal, now or earlier.
	Taken Verdict = iota
	// Refused: the proposal was rejected and the leader's registration is current. It may retry.
	Refused
	// Overtaken: the leader's registration is stale. It keeps the maximal ISR until the metadata
	// arrives.
	Overtaken
)

// Decided applies the response to p. With Taken, isr, leaderEpoch and epoch describe the new
// registration. It reports whether the ISR changed, so that the high watermark may advance.
func (s *State) Decided(p *Proposal, v Verdict, isr []BrokerID, leaderEpoch record.LeaderEpoch, epoch Epoch) (changed bool) {
	if s.proposal != p {
		return false
	}
	switch v {
	case Refused:
		s.proposal = nil
		return true // commits no longer wait for the joining replica
	case Overtaken:
		// The newer registration may be this very proposal, applied by an attempt whose response
		// was lost. So p stays pending, and commits keep waiting for the joining replica.
		return false
	}
	// Only Register changes the role or the leader epoch, and an older ISR may lack a member that
	// commits must wait for.
	outOfStep := leaderEpoch != s.registration.LeaderEpoch || epoch < s.registration.Epoch
	if outOfStep || !slices.Contains(isr, s.local) {
		return false
	}
	if epoch > s.registration.Epoch {
		s.registration.Gone = nil // the controller may have kept a removed replica eligible, which the response omits
	}
	s.registration.ISR, s.registration.Epoch, s.proposal = isr, epoch, nil
	return true
}

// OutOfSync returns the ISR members that have lagged for more than lagTimeMaxMs, in assignment
// order.
func (s *State) OutOfSync(logEndOffset, nowMs, lagTimeMaxMs int64) []BrokerID {
	var lagging []BrokerID
	for i := range s.followers {
		if f := &s.followers[i]; s.inSync(f.id) && !f.caughtUp(logEndOffset, nowMs, lagTimeMaxMs) {
			lagging = append(lagging, f.id)
		}
	}
	return lagging
}

// InSync reports whether a replica is in the ISR that the controller has confirmed.
func (s *State) InSync(id BrokerID) bool { return s.inSync(id) }

func (s *State) inSync(id BrokerID) bool { return slices.Contains(s.registration.ISR, id) }

// inMaximalISR reports whether the controller may have the replica in the ISR. It can elect a
// joining replica before the leader gets the response, and a leaving one until it applies the
// proposal.
func (s *State) inMaximalISR(id BrokerID) bool {
	return s.inSync(id) || (s.proposal != nil && s.proposal.joins == id)
}

func (s *State) maximalISRSize() int {
	if s.proposal != nil && s.proposal.Grows {
		return len(s.proposal.ISR)
	}
	return len(s.registration.ISR)
}
