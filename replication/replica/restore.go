package replica

import (
	"go.uber.org/zap"

	"sluice/protocol/record"
	"sluice/storage/partlog"
)

// Restore continues a log that has no local record after a remote part. The partition must have no
// leader in that epoch, so that nothing is appended meanwhile. Restore reports whether the log now ends
// where the remote part does; it never gives up a record for that.
func (r *Replica) Restore(leaderEpoch record.LeaderEpoch, head partlog.Head) (restored bool, err error) {
	position, err := r.truncate(leaderEpoch, func() error {
		log := r.log()
		if log.LogEndOffset() >= head.EndOffset || log.LocalLogStartOffset() < log.LogEndOffset() {
			return nil
		}
		r.logger().Info("restoring the log from tiered storage", zap.Int64("log_start_offset", head.StartOffset), zap.Int64("log_end_offset", head.EndOffset))
		return r.truncatedLocked(log.StartAfter(head))
	})
	return position.LogEndOffset == head.EndOffset, err
}
