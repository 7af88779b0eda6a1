package replica

import (
	"go.uber.org/zap"
)

// janitor does the periodic work on all logs: retention, flushing and expiry.
type janitor struct{ set *Set }

// retain applies the retention settings.
func (j *janitor) retain() {
	moved := false
	for r := range j.set.table.eachUsable {
		if m := r.move.Load(); m != nil {
			// An error stops the future log, and the move's next step handles it.
			_, _ = m.log.Retain(j.set.options.NowMs(), r.HighWatermark())
		}
		before := r.LogStartOffset()
		deleted, err := r.log().Retain(j.set.options.NowMs(), r.HighWatermark())
		if err != nil {
			j.set.report(r, "delete old segments", err)
		} else if deleted > 0 {
			r.logger().Info("deleted old segments",
				zap.Int("segments", deleted), zap.Int64("log_start_offset", r.LogStartOffset()))
		}
		if r.LogStartOffset() != before {
			moved = true
			r.changed()
		}
	}
	if moved { // or the next start could mistake the deleted segments for lost ones
		j.set.SaveLogStartOffsets()
	}
	j.expireTruncated()
}

// reclaimIntervalMs is the file delete delay, with a floor so that an idle broker does not spin.
func (j *janitor) reclaimIntervalMs() int64 {
	return max(j.set.options.Broker().FileDeleteDelayMs, 100)
}

// reclaimSpace removes deleted partitions, then opens the replicas that were waiting for space.
func (j *janitor) reclaimSpace() {
	j.removeDeleted()
	j.set.opener.openMissing()
}

// removeDeleted removes the files of deleted topics once the file delete delay has passed.
func (j *janitor) removeDeleted() {
	for _, d := range j.set.dirs {
		if d.offlineError() != nil {
			continue
		}
		if _, err := d.dir.RemoveDeleted(j.set.options.NowMs(), j.set.options.Broker().FileDeleteDelayMs); err != nil && d.dir.Failure() != nil {
			j.set.fail(d, err)
		}
	}
}

// flushDue flushes the logs whose flush.ms has passed.
func (j *janitor) flushDue() {
	for r := range j.set.table.eachUsable {
		if !r.log().FlushDue(j.set.options.NowMs()) {
			continue
		}
		if err := r.flushTo(r.LogEndOffset()); err != nil {
			j.set.report(r, "flush", err)
		}
	}
}

// expireProducers forgets the sequences of idle producers.
func (j *janitor) expireProducers() {
	expirationMs := j.set.options.Broker().ProducerIDExpirationMs
	for r := range j.set.table.eachUsable {
		r.log().SetProducerIDExpiration(expirationMs)
		r.log().ExpireProducers(j.set.options.NowMs())
	}
}

// expireTruncated removes the truncated records that have been kept long enough.
func (j *janitor) expireTruncated() {
	retentionMs := j.set.options.Broker().TruncatedRetentionMs
	for _, d := range j.set.dirs {
		if retentionMs < 0 || d.offlineError() != nil {
			continue
		}
		removed, err := d.dir.RemoveTruncated(j.set.options.NowMs() - retentionMs)
		if len(removed) > 0 {
			j.set.options.Log.Info("removed expired truncated records", zap.Strings("paths", removed))
		}
		if err != nil {
			j.set.options.Log.Warn("failed to remove truncated records; will retry", zap.String("dir", d.Path()), zap.Error(err))
		}
	}
}
