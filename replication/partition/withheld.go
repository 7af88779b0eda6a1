package partition

// A broker withholds leadership by passing Register a registration whose Leader is NoBroker although
// the controller elected it. These methods end that state.

// AssumeLeadership makes this broker the leader in the current leader epoch, which starts at
// logEndOffset.
func (s *State) AssumeLeadership(logEndOffset, nowMs int64) {
	s.registration.Leader = s.local
	s.epochStartOffset, s.ledSince = logEndOffset, s.registration.LeaderEpoch
	s.assignFollowers(true, false, logEndOffset, nowMs)
}

// ProposeSuccessor proposes an ISR of this broker and successor, so that the controller elects the
// successor when this broker resigns. No other proposal may be in flight.
func (s *State) ProposeSuccessor(successor ISRMember, localEpoch BrokerEpoch) *Proposal {
	s.proposal = &Proposal{
		ISR:         []ISRMember{{Broker: s.local, Epoch: localEpoch}, successor},
		LeaderEpoch: s.registration.LeaderEpoch, Epoch: s.registration.Epoch,
		Grows: true, joins: successor.Broker,
	}
	return s.proposal
}

// Proposing reports whether a proposal is in flight.
func (s *State) Proposing() bool { return s.proposal != nil }
