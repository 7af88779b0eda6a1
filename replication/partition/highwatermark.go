package partition

// HighWatermark is the end of what is committed, exclusive.
func (s *State) HighWatermark() int64 { return s.highWatermark }

// AdvanceHighWatermark raises the leader's high watermark to the smallest log end among the replicas that count, and reports whether it
// moved. These are the replicas in sync, and the ones about to be: a replica that keeps up is waited for, or it could stay just behind
// the high watermark for ever. Below min.insync.replicas nothing is committed.
func (s *State) AdvanceHighWatermark(logEndOffset int64, minimum int, nowMs, lagTimeMaxMs int64, members Members) bool {
	if !s.Leads() || len(s.registration.ISR) < s.effectiveMinimum(minimum) {
		return false
	}
	committed := logEndOffset
	for i := range s.followers {
		f := &s.followers[i]
		if f.logEndOffset < committed && (s.counts(f.id) || f.caughtUp(logEndOffset, nowMs, lagTimeMaxMs) && f.eligible(members)) {
			committed = f.logEndOffset
		}
	}
	if committed <= s.highWatermark {
		return false
	}
	s.highWatermark = committed
	return true
}

// FollowHighWatermark takes the leader's high watermark, which a follower learns with each fetch, and reports whether its own moved. It
// never exceeds what the follower's log holds. That of a new leader may be behind for a while: what was committed once stays so, unless
// the log is truncated.
func (s *State) FollowHighWatermark(leaders, logStartOffset, logEndOffset int64) bool {
	next := max(s.highWatermark, min(max(leaders, logStartOffset), logEndOffset))
	if next == s.highWatermark {
		return false
	}
	s.highWatermark = next
	return true
}

// LogStartMoved keeps the high watermark from falling below the log's start.
//
// Deprecated: No caller needs it. Retention, DeleteRecords and followers never move the log start
// offset past the high watermark, and LogTruncated covers a log that restarts at a later offset.
func (s *State) LogStartMoved(logStartOffset int64) {
	s.highWatermark = max(s.highWatermark, logStartOffset)
}

// LogTruncated puts the high watermark between the log's start and end after a truncation. Below the high watermark only an unclean
// election, or the loss of what was not flushed, makes a log be truncated.
func (s *State) LogTruncated(logStartOffset, logEndOffset int64) {
	s.highWatermark = min(max(s.highWatermark, logStartOffset), logEndOffset)
}
