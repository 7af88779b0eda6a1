package partition

// A write with acks=1 waits for the followers while they keep up. Once it has waited in vain, the leader
// answers such writes alone, so that only the first request pays for a slow follower.

// keepsUpMs is the time within which followers that keep up commit a record.
const keepsUpMs = 250

// slowness measures how long slow followers take. Under steady writes they never reach the log's
// end, so it times one offset after another.
type slowness struct {
	slow            bool
	offset, sinceMs int64 // the leader's log has ended at offset since then
}

// FollowersAreSlow makes AnswersAlone true until the followers have caught up.
func (s *State) FollowersAreSlow(logEndOffset, nowMs int64) {
	if s.Leads() && !s.slowness.slow && s.highWatermark < logEndOffset {
		s.slowness = slowness{slow: true, offset: logEndOffset, sinceMs: nowMs}
	}
}

// AnswersAlone reports whether acks=1 needs no follower. minimum is the topic's min.insync.replicas,
// below which the high watermark stands still.
func (s *State) AnswersAlone(minimum int) bool { return s.slowness.slow || s.UnderMinimum(minimum) }

// timeFollowers follows each advance of the high watermark.
func (s *State) timeFollowers(logEndOffset, nowMs int64) {
	if timed := s.slowness; timed.slow && s.highWatermark >= timed.offset {
		stillSlow := nowMs-timed.sinceMs > keepsUpMs && s.highWatermark < logEndOffset
		s.slowness = slowness{slow: stillSlow, offset: logEndOffset, sinceMs: nowMs}
	}
}

// OnlyReplica reports whether no other broker has a replica.
func (s *State) OnlyReplica() bool {
	return len(s.registration.Replicas) == 1 && s.registration.Replicas[0] == s.local
}
