package partlog

import (
	"errors"
	"math"

	"sluice/protocol/record"
	"sluice/storage/segment"
)

// AppendAsFollower appends replicated batches, keeping their offsets and epochs. It ignores a
// trailing partial batch. A batch above SegmentBytes gets a segment of its own: the leader took it
// before that config was lowered. Errors are *record.Corrupt, *UnexpectedOffset, *Fault and ErrClosed.
func (l *Log) AppendAsFollower(batches []byte, nowMs int64) (AppendInfo, error) {
	return l.AppendReplicated(batches, math.MaxInt32, nowMs)
}

// AppendReplicated is AppendAsFollower for a fetch in leaderEpoch. It stops at the first batch of a
// later epoch, which the follower fetches again once it knows that epoch.
func (l *Log) AppendReplicated(batches []byte, leaderEpoch record.LeaderEpoch, nowMs int64) (AppendInfo, error) {
	l.mu.Lock()
	info, err := l.appendBatchesLocked(batches, leaderEpoch, nowMs)
	prepare := err == nil && l.wantsPreparingLocked(info.MaxTimestampMs)
	l.mu.Unlock()
	if err != nil {
		return info, err
	}
	return info, l.afterAppend(info.Rolled, prepare)
}

func (l *Log) appendBatchesLocked(batches []byte, leaderEpoch record.LeaderEpoch, nowMs int64) (AppendInfo, error) {
	if err := l.writable(); err != nil {
		return AppendInfo{}, err
	}
	l.atLocked(nowMs)
	c := l.config.Load()
	batches, err := l.checkBatchesLocked(batches, leaderEpoch)
	if err != nil {
		return AppendInfo{}, err
	}
	end := l.end.Load()
	info := AppendInfo{BaseOffset: end, LastOffset: end - 1, LogAppendTimeMs: record.NoTimestamp, LogStartOffset: l.logStart.Load(), MaxTimestampMs: record.NoTimestamp}
	for first := true; len(batches) > 0; first = false {
		r := nextRun(batches, c.SegmentBytes)
		rolled, err := l.maybeRollLocked(c, r)
		if err != nil {
			return AppendInfo{}, l.failed("roll", err)
		}
		if err := l.appendRunLocked(batches[:r.bytes], c); err != nil {
			return AppendInfo{}, l.failed("append", err)
		}
		l.appendedLocked(r.bytes, r.last+1)
		if first {
			info.BaseOffset = r.first
		}
		info.LastOffset = r.last
		info.MaxTimestampMs = max(info.MaxTimestampMs, r.maxTimestampMs)
		info.Rolled = info.Rolled || rolled
		batches = batches[r.bytes:]
	}
	return info, nil
}

// checkBatchesLocked returns b's prefix of complete batches with epochs up to leaderEpoch. They
// must be valid and continue the log.
func (l *Log) checkBatchesLocked(b []byte, leaderEpoch record.LeaderEpoch) ([]byte, error) {
	next := l.end.Load()
	whole := 0
	for rest := b; len(rest) > 0; {
		batch, after, err := record.Split(rest)
		if corrupt, ok := errors.AsType[*record.Corrupt](err); ok && corrupt.Incomplete {
			break
		}
		if err != nil {
			return nil, err
		}
		if batch.LeaderEpoch() > leaderEpoch {
			break
		}
		switch {
		case batch.LastOffsetDelta() < 0:
			return nil, &record.Corrupt{Reason: "last offset is below the base offset", Position: whole}
		case batch.BaseOffset() < next:
			// An overlap would give one offset two records. A gap is legal: compaction leaves those.
			return nil, &UnexpectedOffset{Offset: batch.BaseOffset(), LogEndOffset: next}
		case batch.BaseOffset() > math.MaxInt64-1-math.MaxInt32:
			return nil, &record.Corrupt{Reason: "offset is too large", Position: whole}
		case !batch.ValidCRC():
			return nil, &record.Corrupt{Reason: "checksum does not match", Position: whole}
		}
		// Found after the write, a malformed marker would fail the whole log.
		if _, _, _, err := l.producers.Prepare(batch, Replication, 0); err != nil {
			return nil, err
		}
		next = batch.NextOffset()
		whole += len(batch)
		rest = after
	}
	return b[:whole], nil
}

// nextRun takes as many batches as fit one segment.
func nextRun(b []byte, segmentBytes int) run {
	var r run
	for len(b) > 0 {
		batch, rest, err := record.Split(b)
		if err != nil {
			break // unreachable after checkBatchesLocked
		}
		if r.bytes == 0 {
			r = run{first: batch.BaseOffset(), maxTimestampMs: batch.MaxTimestamp()}
		} else if r.bytes+len(batch) > segmentBytes || batch.LastOffset()-r.first > math.MaxInt32 {
			break
		}
		r.bytes += len(batch)
		r.last = batch.LastOffset()
		r.maxTimestampMs = max(r.maxTimestampMs, batch.MaxTimestamp())
		b = rest
	}
	return r
}

func (l *Log) appendRunLocked(b []byte, c *Config) error {
	active := l.last()
	if err := l.writeLocked(active, b, c); err != nil {
		return err
	}
	for len(b) > 0 {
		batch, rest, err := record.Split(b)
		if err != nil {
			return err
		}
		if err := l.replayBatchLocked(batch, active); err != nil {
			return err
		}
		b = rest
	}
	return nil
}

// replayBatchLocked updates the epoch cache and producer state from a replicated or recovered
// batch. The header suffices, except for a control batch.
func (l *Log) replayBatchLocked(b record.Batch, s *segment.Segment) error {
	if e := b.LeaderEpoch(); e >= 0 && e > l.epochs.LatestEpoch() {
		l.epochs.Assign(e, b.BaseOffset())
	}
	// A follower that becomes leader gets the retries of these batches, and their markers.
	return l.applyLocked(b, s)
}
