package replica

import (
	"errors"

	"go.uber.org/zap"

	"sluice/protocol/record"
	"sluice/replication/partition"
	"sluice/storage/partlog"
)

// This file holds a follower's log operations. Each write names a leader epoch and fails once the
// replica is in another, so a former leader's data never reaches the log, even if this broker has
// become the leader.

// Position returns the log's offsets. A log that has lost a segment counts as ending at the gap, so
// the follower fetches from there.
func (r *Replica) Position() partition.Position {
	if offset, ok := r.gapOffset(); ok {
		return r.positionBefore(offset)
	}
	return r.storedPosition()
}

// WholePosition is Position with the records that follow a gap, unless their history was discarded.
func (r *Replica) WholePosition() partition.Position {
	if r.holdsDiscarded() {
		return r.Position()
	}
	return r.storedPosition()
}

func (r *Replica) storedPosition() partition.Position {
	log := r.log()
	return partition.Position{
		LogStartOffset: log.LogStartOffset(), LogEndOffset: log.LogEndOffset(), HighWatermark: r.HighWatermark(), LastEpoch: log.LatestEpoch(),
	}
}

// LocalEpochEnd is EndOffsetForEpoch of a follower's own log.
func (r *Replica) LocalEpochEnd(epoch record.LeaderEpoch) partition.EpochEnd {
	found, endOffset := r.log().EndOffsetForEpoch(epoch)
	return partition.EpochEnd{LeaderEpoch: found, EndOffset: endOffset}
}

// followingLocked fails unless this broker follows in that leader epoch.
func (r *Replica) followingLocked(leaderEpoch record.LeaderEpoch) error {
	now := r.role.Load()
	switch {
	case now.gone != nil:
		return now.gone
	case now.leaderEpoch != leaderEpoch:
		return partition.CheckEpoch(leaderEpoch, now.leaderEpoch)
	case now.leader == r.set.nodeID():
		return &partition.NotLeader{LeaderID: now.leader, LeaderEpoch: now.leaderEpoch}
	}
	return nil
}

// AppendFetched appends the leader's batches and adopts its high watermark and log start offset. It
// does not retain f.Batches. It returns *partition.Diverged if the log changed after the fetch was
// sent, and *record.Corrupt for invalid batches. Persist must precede the next fetch.
func (r *Replica) AppendFetched(f partition.Fetched, nowMs int64) (partition.Position, error) {
	if err := r.pausedToYield(); err != nil {
		return r.Position(), err
	}
	moved, err := r.appendFetched(f, nowMs)
	if moved || err != nil { // a failure may follow a partial change
		r.changed()
	}
	if err != nil {
		return partition.Position{}, r.check(err)
	}
	return r.Position(), nil
}

func (r *Replica) appendFetched(f partition.Fetched, nowMs int64) (moved bool, err error) {
	r.writer.Lock()
	defer r.writer.Unlock()
	if err := r.followingLocked(f.LeaderEpoch); err != nil {
		return false, err
	}
	if offset, ok := r.gapOffset(); ok {
		if err := r.truncateLocked(offset); err != nil {
			return false, err
		}
	}
	// The leader has compared the logs only for that fetch offset. After a truncation the batches
	// would leave a hole, which the log accepts because compaction makes holes too.
	if end := r.log().LogEndOffset(); end != f.FetchOffset {
		return false, &partition.Diverged{FetchOffset: f.FetchOffset, LogEndOffset: end}
	}
	if len(f.Batches) > 0 {
		if err := r.closeGapsLocked(); err != nil { // a full disk may have kept a truncation from it
			return false, err
		}
		if err := r.noteCompactionLocked(f); err != nil {
			return false, err
		}
		if err := r.appendReplicatedLocked(f, nowMs); err != nil {
			return false, err
		}
		r.log().SetWrittenMs(f.FetchOffset, f.WrittenMs)
	}
	log, state := r.log(), r.writer.state
	moved = state.FollowHighWatermark(f.HighWatermark, log.LocalLogStartOffset(), log.LogEndOffset())
	r.setHighWatermark(state.HighWatermark())
	if log.LogEndOffset() >= f.HighWatermark {
		if err := r.settleBoundsLocked(state.HighWatermark()); err != nil {
			return false, err
		}
		if s := r.suspect.Load(); s != nil {
			s.caughtUp = true
		}
	}
	r.LastStableOffset() // prunes completed transactions; see AppendMarker
	if start := min(f.LogStartOffset, state.HighWatermark()); start > log.LogStartOffset() {
		if err := log.AdvanceLogStartOffset(start); err != nil {
			return false, err
		}
		moved = true
	}
	return moved, nil
}

func (r *Replica) appendReplicatedLocked(f partition.Fetched, nowMs int64) error {
	_, err := r.log().AppendReplicated(f.Batches, f.LeaderEpoch, nowMs)
	if err != nil && r.reopenedLocked(err, nowMs) {
		if end := r.log().LogEndOffset(); end != f.FetchOffset {
			return &partition.Diverged{FetchOffset: f.FetchOffset, LogEndOffset: end}
		}
		_, err = r.log().AppendReplicated(f.Batches, f.LeaderEpoch, nowMs)
	}
	unexpected := (*partlog.UnexpectedOffset)(nil)
	if !errors.As(err, &unexpected) {
		return err
	}
	// After DeleteRecords, the leader's log may start inside a batch. A follower that holds none of
	// the leader's remaining records restarts its log at that batch. (Kafka requires an empty log,
	// and is stuck otherwise.)
	first, _, splitErr := record.Split(f.Batches)
	if splitErr != nil {
		return err
	}
	end := r.log().LogEndOffset()
	holdsRemaining := end > max(r.log().LogStartOffset(), f.LogStartOffset)
	endsInsideBatch := first.BaseOffset() < end && end <= first.LastOffset()
	if holdsRemaining || !endsInsideBatch {
		return err
	}
	r.logger().Info("leader's log starts inside a batch; restarting the log at that batch", zap.Int64("fetch_offset", f.FetchOffset), zap.Int64("base_offset", first.BaseOffset()))
	if err := r.startAtLocked(first.BaseOffset()); err != nil {
		return err
	}
	if err := r.noteCompactionLocked(f); err != nil { // emptying the log has reset its bounds
		return err
	}
	_, err = r.log().AppendReplicated(f.Batches, f.LeaderEpoch, nowMs)
	return err
}
