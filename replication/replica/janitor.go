package replica

import (
	"go.uber.org/zap"
	"math"

	"sluice/protocol/topicpartition"
	"sluice/storage/logdir"
	"sluice/storage/partlog"
)

// janitor does the periodic work on all logs: retention, flushing and expiry.
type janitor struct{ set *Set }

// retain applies the retention settings. It leaves full directories to reclaimSpace.
func (j *janitor) retain() {
	roomy := map[*directory]bool{}
	for _, d := range j.set.dirs {
		roomy[d] = !j.set.full(d)
	}
	j.shrinkLogs(func(d *directory) bool { return roomy[d] }, (*partlog.Log).Retain)
	j.expireTruncated()
}

// shrinkFunc deletes from a log, as Log.Retain does.
type shrinkFunc func(l *partlog.Log, nowMs, highWatermark int64) (deleted int, err error)

// shrinkLogs deletes old segments of the logs in the selected directories.
func (j *janitor) shrinkLogs(selected func(*directory) bool, shrink shrinkFunc) {
	moved := false
	for r := range j.set.table.eachUsable {
		if m := r.move.Load(); m != nil && selected(m.dir) {
			// An error stops the future log, and the move's next step handles it.
			_, _ = shrink(m.log, j.set.options.NowMs(), r.HighWatermark())
		}
		if selected(r.directory()) {
			moved = j.shrinkLog(r, r.log(), shrink) || moved
		}
	}
	if moved { // or the next start could mistake the deleted segments for lost ones
		j.set.SaveLogStartOffsets()
	}
}

// shrinkLog deletes old segments of a replica's log, and reports whether its log start offset has moved.
func (j *janitor) shrinkLog(r *Replica, log *partlog.Log, shrink shrinkFunc) (moved bool) {
	before, stopped := log.LogStartOffset(), log.Stopped()
	log.SetNeededFrom(r.NeededFrom())
	deleted, err := shrink(log, j.set.options.NowMs(), r.HighWatermark())
	switch {
	case err != nil && err != stopped: // what stopped the log has been reported
		j.set.report(r, "delete old segments", err)
	case stopped == nil && log.Stopped() != nil: // by the roll or by a concurrent write; the error says which
		j.set.report(r, "write to the log during a retention check", log.Stopped())
	}
	if deleted > 0 {
		r.logger().Info("deleted old segments",
			zap.Int("segments", deleted), zap.Int64("log_start_offset", r.LogStartOffset()), localStart(log))
	}
	moved = r.LogStartOffset() != before
	if moved {
		r.changed()
	}
	return moved
}

// NeededFrom returns the offset below which no queue needs a record.
func (r *Replica) NeededFrom() int64 {
	if r.set.options.NeededFrom == nil {
		return math.MaxInt64
	}
	return r.set.options.NeededFrom(r.topic, topicpartition.Key{TopicID: r.topicID, Index: r.index})
}

// ExpiredTo is that of the replica's log.
func (r *Replica) ExpiredTo() int64 { return r.log().ExpiredTo() }

// localStart is the log field for the local log start offset, if that differs.
func localStart(l *partlog.Log) zap.Field {
	if l.LocalLogStartOffset() == l.LogStartOffset() {
		return zap.Skip()
	}
	return zap.Int64("local_log_start_offset", l.LocalLogStartOffset())
}

// reclaimIntervalMs is the file delete delay, within bounds: an idle broker must not spin, and a
// full disk must not wait.
func (j *janitor) reclaimIntervalMs() int64 {
	return min(max(j.set.options.Broker().FileDeleteDelayMs, 100), 1000)
}

// reclaimSpace removes deleted partitions and frees full directories. It then opens the replicas
// that were waiting for either.
func (j *janitor) reclaimSpace() {
	for _, d := range j.set.dirs {
		if d.offlineError() != nil {
			continue
		}
		j.removeOutdated(d)
		j.set.trimJournal(d)
		if j.set.full(d) {
			j.free(d)
		} else {
			j.removeDeleted(d, j.set.options.Broker().FileDeleteDelayMs)
		}
	}
	j.set.opener.openMissing()
}

// free removes everything from a full directory that is due for deletion, without waiting for the
// retention check or the file delete delay.
func (j *janitor) free(d *directory) {
	j.removeDeleted(d, 0)
	only := func(other *directory) bool { return other == d }
	// Reclaim only renames, so the log start offsets are checkpointed before the files go, if there
	// is space for that. Otherwise the last step writes the checkpoint in the freed space.
	j.shrinkLogs(only, (*partlog.Log).Reclaim)
	j.shrinkLogs(only, func(l *partlog.Log, _, _ int64) (int, error) { return 0, l.Purge() })
	j.set.SaveLogStartOffsets()
}

// removeDeleted removes the files of the partitions that were deleted at least delayMs ago.
func (j *janitor) removeDeleted(d *directory, delayMs int64) {
	if _, err := d.dir.RemoveDeleted(j.set.options.NowMs(), delayMs); err != nil && d.dir.Failure() != nil {
		j.set.fail(d, err)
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

// expireTruncated removes the truncated records that have been kept long enough. Those of a replica
// that has not been restored since stay: the leader that was to send them again may be gone.
func (j *janitor) expireTruncated() {
	var needed []logdir.TopicPartition
	for r := range j.set.table.eachUsable {
		if r.Incomplete() != nil {
			needed = append(needed, r.partition())
		}
	}
	retentionMs := j.set.options.Broker().TruncatedRetentionMs
	for _, d := range j.set.dirs {
		if retentionMs < 0 || d.offlineError() != nil {
			continue
		}
		removed, err := d.dir.RemoveTruncatedExcept(j.set.options.NowMs()-retentionMs, needed)
		if len(removed) > 0 {
			j.set.options.Log.Info("removed expired truncated records", zap.Strings("paths", removed))
		}
		if err != nil {
			j.set.options.Log.Warn("failed to remove truncated records; will retry", zap.String("dir", d.Path()), zap.Error(err))
		}
	}
}
