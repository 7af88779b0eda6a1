package partition

// A write with acks=1 waits for the high watermark, or an election could lose it. Its producer has
// chosen not to wait for a slow follower, so the leader has the controller remove that one from the ISR.
// Any other write waits for a slow follower, but not for a silent one, as behind a broken link.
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
	return s.Leads() && len(s.registration.ISR)-len(s.inSyncBefore(endOffset)) >= s.effectiveMinimum(minimum)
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

// silence is the time for which a follower has held up the high watermark without a fetch. Each of its
// fetches resets it.
type silence struct {
	forMs  int64
	seenMs int64 // when HeldBySilent last found it so, or neverMs
}

// HeldBySilent follows a fetch by witness. It reports whether a follower has sent no fetch for limitMs
// while it lacks the first uncommitted record, which the witness has and the leader has synced. The
// witness shows that the fault is not the leader's, which must not become the only member of the ISR then.
func (s *State) HeldBySilent(witness BrokerID, syncedOffset, limitMs, nowMs, lagTimeMaxMs int64) (held bool) {
	if min(s.follower(witness).logEndOffset, syncedOffset) <= s.highWatermark {
		return false
	}
	for i := range s.followers {
		f := &s.followers[i]
		if f.logEndOffset > s.highWatermark || !s.awaits(f, nowMs, lagTimeMaxMs) {
			continue
		}
		if f.silence.seenMs != neverMs {
			// A long step may be a pause of the leader, which has yet to read the follower's fetch.
			f.silence.forMs += min(nowMs-f.silence.seenMs, limitMs/2)
		}
		f.silence.seenMs = nowMs
		held = held || f.silence.forMs >= limitMs
	}
	return held
}
