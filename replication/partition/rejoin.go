package partition

// JoinsTooEarly reports whether a follower that has reached the high watermark would soon leave the
// ISR again: it has been slow repeatedly, or it still lags. The latter can be while the ISR is below
// min.insync.replicas, where the high watermark stands still, and acks=all writes would then time out.
func (s *State) JoinsTooEarly(id BrokerID, logEndOffset int64, minimum int, nowMs, lagTimeMaxMs int64) bool {
	f := s.follower(id)
	if f == nil {
		return false
	}
	if len(s.registration.ISR) < s.effectiveMinimum(minimum) { // a slow follower is then better than none
		return !f.caughtUp(logEndOffset, nowMs, lagTimeMaxMs)
	}
	return nowMs < f.slowness.excludedUntilMs
}
