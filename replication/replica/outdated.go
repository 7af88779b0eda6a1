package replica

// A follower that starts over keeps its outdated log aside, because the leader may turn out to be damaged. Unlike
// records that a truncation has lost, that log is a spare copy, so it goes as soon as the disk needs the space.

import (
	"path"

	"go.uber.org/zap"

	"sluice/protocol/record"
	"sluice/replication/partition"
	"sluice/storage/checkpoint"
	"sluice/storage/logdir"
)

// outdatedMarker is an empty file among the records that StartOver has kept aside.
const outdatedMarker = "sluice-outdated"

// StartOver discards the log, because the leader has removed tombstones or markers that it may lack.
func (r *Replica) StartOver(leaderEpoch record.LeaderEpoch) (partition.Position, error) {
	return r.truncate(leaderEpoch, func() error {
		logger := r.logger().With(zap.Int64("log_end_offset", r.LogEndOffset()), zap.Int64("bytes", r.SizeBytes()))
		const message = "the leader no longer has tombstones or transaction markers that this replica may lack, after compaction or a loss of records; " +
			"copying the partition again"
		if _, hasGap := r.gapOffset(); hasGap {
			logger.Warn(message)
			return r.truncateLocked(0) // which keeps the records in any case
		}
		d := r.directory()
		if !r.set.hasSpare(d, r.log().Extent(0).Size) { // the first segment is copied, and the others are renamed
			logger.Warn(message)
			return r.startAtLocked(0)
		}
		keptIn, err := r.moveAsideLocked(0)
		if keptIn != "" {
			logger.Warn(message, zap.String("kept_in", keptIn))
			_ = checkpoint.WriteFile(r.set.options.FS, path.Join(keptIn, outdatedMarker), nil) // or else the records expire by time
			d.lacksOutdated.Store(false)
		}
		return err
	})
}

// hasSpare reports whether a tenth of the disk would be free after that many more bytes.
func (s *Set) hasSpare(d *directory, bytes int64) bool {
	totalBytes, freeBytes, err := s.options.FS.Usage(d.Path())
	return err != nil || freeBytes < 0 || freeBytes-bytes >= totalBytes/10
}

// removeOutdated removes the outdated logs of a directory that is short of space.
func (j *janitor) removeOutdated(d *directory) {
	if d.lacksOutdated.Load() || j.set.hasSpare(d, 0) {
		return
	}
	d.lacksOutdated.Store(true) // first, so that a log that is set aside meanwhile is not forgotten
	fsys := j.set.options.FS
	entries, err := fsys.ReadDir(d.Path())
	if err != nil {
		d.lacksOutdated.Store(false)
	}
	for _, e := range entries {
		dir := path.Join(d.Path(), e.Name())
		if !logdir.IsTruncated(e.Name()) {
			continue
		}
		if _, err := fsys.Stat(path.Join(dir, outdatedMarker)); err != nil {
			continue
		}
		if err := fsys.RemoveAll(dir); err != nil {
			d.lacksOutdated.Store(false)
			continue
		}
		j.set.options.Log.Info("removed an outdated log, because the disk is nearly full", zap.String("path", dir))
	}
}
