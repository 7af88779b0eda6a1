package partition

// HighWatermark returns the exclusive end of the committed records.
func (s *State) HighWatermark() int64 { return s.highWatermark }

// AdvanceHighWatermark raises the high watermark to the smallest log end offset among the leader
// and the followers that it must wait for, and reports whether it moved. minimum is the topic's
// min.insync.replicas.
func (s *State) AdvanceHighWatermark(logEndOffset int64, minimum int, nowMs, lagTimeMaxMs int64, members Members) bool {
	if !s.Leads() {
		return false
	}
	s.forgetAbsent(members)
	// The controller may still elect the replicas whose removal left the ISR this small (KIP-966).
	// They would lack any record that was committed now, even one written with acks=1.
	if len(s.registration.ISR) < s.effectiveMinimum(minimum) {
		return false
	}
	committed := logEndOffset
	for i := range s.followers {
		f := &s.followers[i]
		if f.logEndOffset < committed && s.awaits(f, nowMs, lagTimeMaxMs) {
			committed = f.logEndOffset
		}
	}
	// An awaited follower may be behind the high watermark, or at an unknown offset. Consumers have
	// already read up to it, so it must not fall.
	if committed <= s.highWatermark {
		return false
	}
	s.highWatermark = committed
	return true
}

// awaits reports whether the high watermark waits for a follower that lacks records.
func (s *State) awaits(f *follower, nowMs, lagTimeMaxMs int64) bool {
	if s.inMaximalISR(f.id) { // it may be elected, and the other replicas would then truncate what it lacks
		return true
	}
	// It must reach the high watermark to join the ISR, and under steady writes it could trail a moving
	// one forever.
	caughtUpMs := f.lastCaughtUpMs()
	return !f.slowness.slow && caughtUpMs != neverMs && nowMs-caughtUpMs <= lagTimeMaxMs
}

// forgetAbsent forgets when the followers that cannot join the ISR were caught up. A broker that returns
// within lagTimeMaxMs would otherwise stop all commits until it has copied what it has missed.
func (s *State) forgetAbsent(members Members) {
	for i := range s.followers {
		if f := &s.followers[i]; !s.inSync(f.id) && !f.eligible(members) {
			f.forgetFetches()
		}
	}
}

// FollowHighWatermark adopts the leader's high watermark, capped at the log end offset, and reports
// whether it moved. A new leader's value may lag, but only truncation lowers the follower's.
func (s *State) FollowHighWatermark(leaderHighWatermark, logStartOffset, logEndOffset int64) bool {
	next := max(s.highWatermark, min(max(leaderHighWatermark, logStartOffset), logEndOffset))
	if next == s.highWatermark {
		return false
	}
	s.highWatermark = next
	return true
}

// LogTruncated clamps the high watermark to the log after a truncation. Only an unclean election or
// the loss of unflushed data truncates below it.
func (s *State) LogTruncated(logStartOffset, logEndOffset int64) {
	s.highWatermark = min(max(s.highWatermark, logStartOffset), logEndOffset)
}
