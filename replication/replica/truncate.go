package replica

import (
	"errors"

	"go.uber.org/zap"

	"sluice/protocol/record"
	"sluice/replication/partition"
)

// Truncate removes the records from offset on, which the leader does not have. If any of them are
// below the high watermark, they are kept aside for BrokerConfig.TruncatedRetentionMs. A log that was
// compacted in favor of those records is emptied.
func (r *Replica) Truncate(leaderEpoch record.LeaderEpoch, offset int64) (partition.Position, error) {
	return r.truncate(leaderEpoch, func() error {
		// Compaction has dropped values that the truncated records replaced. They are current
		// again, and only a new copy of the log brings them back.
		if offset < r.LogEndOffset() && !r.removals.bounds.SurvivesTruncation(offset) {
			return r.truncateLocked(min(offset, r.LogStartOffset()))
		}
		return r.truncateLocked(offset)
	})
}

func (r *Replica) truncateLocked(offset int64) error {
	gap, hasGap := r.gapOffset()
	if hasGap {
		offset = min(offset, gap)
	}
	// A leader lacks committed records only after an unclean election or a loss of data, so this
	// may be their last copy.
	removesCommitted := max(offset, r.LogStartOffset()) < r.HighWatermark()
	if hasGap || removesCommitted {
		return r.keepAsideLocked(offset)
	}
	end, logger := r.LogEndOffset(), r.truncationLogger(offset)
	err := r.log().TruncateTo(offset)
	if err == nil && offset < end {
		logger.Info("truncated log to match the leader")
	}
	return r.truncatedLocked(err)
}

// keepAsideLocked removes committed records that the leader does not have, and reports that.
func (r *Replica) keepAsideLocked(offset int64) error {
	logger := r.truncationLogger(offset)
	keptIn, err := r.moveAsideLocked(offset)
	if keptIn != "" {
		r.set.committedTruncations.Add(1)
		logger.Error("truncated log below the high watermark; the removed records are kept aside",
			zap.String("kept_in", keptIn), zap.Int64("kept_for_ms", r.set.options.Broker().TruncatedRetentionMs))
	}
	return err
}

// moveAsideLocked moves the records from offset on to a stray directory. It returns the directory if
// they are there, even if a later step has failed.
func (r *Replica) moveAsideLocked(offset int64) (keptIn string, err error) {
	nowMs := r.set.options.NowMs()
	if err := r.readyLocked(nowMs); err != nil {
		return "", err
	}
	keptIn = r.directory().dir.TruncatedPath(r.partition(), nowMs)
	if err := r.log().TruncateInto(offset, keptIn); err != nil {
		return "", r.truncatedLocked(err)
	}
	return keptIn, r.truncatedLocked(nil)
}

// truncationLogger describes the log before a truncation.
func (r *Replica) truncationLogger(offset int64) *zap.Logger {
	return r.logger().With(zap.Int64("to", offset), zap.Int64("log_end_offset", r.LogEndOffset()),
		zap.Int64("high_watermark", r.HighWatermark()), zap.Int32("leader_epoch", int32(r.role.Load().leaderEpoch)))
}

// StartAt empties the log and restarts it at offset, the leader's log start offset.
func (r *Replica) StartAt(leaderEpoch record.LeaderEpoch, offset int64) (partition.Position, error) {
	return r.truncate(leaderEpoch, func() error {
		r.logger().Info("restarting log at the leader's log start offset", zap.Int64("log_end_offset", r.LogEndOffset()),
			zap.Int64("at", offset), zap.Int32("leader_epoch", int32(leaderEpoch)))
		if gap, ok := r.gapOffset(); ok { // keep what follows the gap
			if err := r.truncateLocked(gap); err != nil {
				return err
			}
		}
		return r.startAtLocked(offset)
	})
}

func (r *Replica) startAtLocked(offset int64) error {
	return r.truncatedLocked(r.log().TruncateFullyAndStartAt(offset))
}

// truncate calls do only while this broker follows in leaderEpoch. A former leader's late response
// would otherwise remove records that have been committed since.
func (r *Replica) truncate(leaderEpoch record.LeaderEpoch, do func() error) (partition.Position, error) {
	r.writer.Lock()
	err := r.followingLocked(leaderEpoch)
	if err == nil {
		err = do()
	}
	r.writer.Unlock()
	r.changed() // a failure may follow a partial change
	if err != nil {
		return partition.Position{}, r.check(err)
	}
	return r.Position(), nil
}

// truncatedLocked lowers the high watermark and the checkpoints after a truncation. With a stale
// recovery point, recovery would trust unflushed records; with a stale cleaner offset, new records
// would count as compacted. err is the truncation's error: the offsets may have changed regardless.
func (r *Replica) truncatedLocked(err error) error {
	log := r.log()
	if m := r.move.Load(); m != nil {
		m.truncateLocked(log.LogEndOffset())
	}
	r.writer.state.LogTruncated(log.LocalLogStartOffset(), log.LogEndOffset())
	r.setHighWatermark(r.writer.state.HighWatermark())
	r.cleanedTo.Lower(log.LogEndOffset())
	r.removals.set(r.removals.bounds.Truncated(log.LogStartOffset(), log.LogEndOffset()))
	if err != nil {
		return err
	}
	return errors.Join(r.set.checkpointer.lower(r), r.closeGapsLocked(), r.saveBoundsLocked(r.removals.bounds))
}
