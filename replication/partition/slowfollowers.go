package partition

import (
	"slices"

	"sluice/replication/isr"
)

// A write with acks=1 waits for the high watermark, or an election could lose it. Its producer has
// chosen not to wait for a slow follower, so the leader has the controller remove that one from the ISR.
//
// The ISR never falls below min.insync.replicas for this: that would refuse the writes with acks=all.

// slowness is a follower's record of holding up such writes.
type slowness struct {
	// slow keeps the high watermark from waiting for the follower outside the ISR. ProposeWithoutSlow
	// sets it. Joining the ISR clears it, and so does catching up after excludedUntilMs.
	slow bool
	// excludedUntilMs is the time from which it may join again, or neverMs if it has never been slow.
	excludedUntilMs int64
}

// note marks a follower as slow. After one pause it may return at once. If it is slow again soon, it
// stays out for lagTimeMaxMs, or each write to a slow disk would cost a wait and two changes of the ISR.
func (s *slowness) note(nowMs, lagTimeMaxMs int64) {
	if s.slow {
		return
	}
	again := s.excludedUntilMs != neverMs && nowMs-s.excludedUntilMs <= lagTimeMaxMs
	*s = slowness{slow: true, excludedUntilMs: nowMs}
	if again {
		s.excludedUntilMs += lagTimeMaxMs
	}
}

// EnoughHave reports whether the ISR would keep its minimum without the followers whose logs end
// before endOffset (exclusive). minimum is the topic's min.insync.replicas.
func (s *State) EnoughHave(endOffset int64, minimum int) bool {
	behind := s.inSyncBefore(endOffset)
	return s.Leads() && isr.WritableWithout(s.registration.ISR, s.effectiveMinimum(minimum), func(id BrokerID) bool { return slices.Contains(behind, id) })
}

func (s *State) inSyncBefore(endOffset int64) (behind []BrokerID) {
	for i := range s.followers {
		if f := &s.followers[i]; s.inSync(f.id) && f.logEndOffset < endOffset {
			behind = append(behind, f.id)
		}
	}
	return behind
}

// ProposeWithoutSlow stops waiting for the followers whose logs end before endOffset, if EnoughHave.
// It returns the proposal that removes those in the ISR, or nil if there are none or another is
// pending. The high watermark may advance in either case.
func (s *State) ProposeWithoutSlow(endOffset int64, minimum int, nowMs, lagTimeMaxMs int64, localEpoch BrokerEpoch) *Proposal {
	if s.proposal != nil || !s.EnoughHave(endOffset, minimum) {
		return nil
	}
	for i := range s.followers {
		if f := &s.followers[i]; f.logEndOffset < endOffset {
			f.slowness.note(nowMs, lagTimeMaxMs)
		}
	}
	return s.proposeWithout(s.inSyncBefore(endOffset), localEpoch)
}
