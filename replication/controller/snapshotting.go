package controller

import (
	"errors"
	"fmt"
	"io/fs"
	"math"
	"slices"

	"go.uber.org/zap"

	"sluice/protocol/logrecord"
	"sluice/protocol/record"
	"sluice/replication/metadata"
	"sluice/replication/quorum"
	"sluice/storage/vfs"
)

// cleanIntervalMs is the interval between metadata retention checks, as in Kafka.
const cleanIntervalMs = 60_000

// snapshots tracks stored snapshots and schedules new ones.
type snapshots struct {
	stored          []storedSnapshot    // ascending, excluding the bootstrap snapshot
	committed       *metadata.Savepoint // source of the next snapshot
	lastTimestampMs int64               // the largest committed timestamp
	newBytes        int64               // appended since the last snapshot
	changedMs       int64               // time of the first change since the last snapshot; 0 for none
	lastMs          int64               // time of the last snapshot, or of the start
	writing         bool                // a snapshot is being written
	nextMs          int64               // when tick is next due
	cleanMs         int64
	receiving       vfs.File // the snapshot being fetched from the leader
}

type storedSnapshot struct {
	id              quorum.SnapshotID
	bytes           int64
	lastTimestampMs int64 // of the records that it contains
}

// consider takes a snapshot if the size or time threshold is reached.
func (s *snapshots) consider(c *Controller) error {
	policy := c.options.Snapshots
	nowMs := c.options.MonotonicMs()
	end := s.committed.Offset() + 1
	if s.changedMs == 0 && end > s.latestEnd() {
		s.changedMs = nowMs
	}
	due := s.newBytes >= policy.MaxNewRecordBytes || policy.MaxIntervalMs > 0 && nowMs-s.lastMs >= policy.MaxIntervalMs
	if !due || s.writing || s.changedMs == 0 || s.committed.InTransaction() || end > c.core.HighWatermark() {
		return nil
	}
	s.take(c, end, nowMs)
	return nil
}

func (s *snapshots) latestEnd() int64 {
	if len(s.stored) == 0 {
		return 0
	}
	return s.stored[len(s.stored)-1].id.EndOffset
}

// take writes a snapshot of the committed image, which is immutable, in the background.
func (s *snapshots) take(c *Controller, end, nowMs int64) {
	id := c.core.EpochAt(end)
	version, voters := c.core.StateAt(end)
	image, lastTimestampMs, timestampMs := s.committed.Image(), s.lastTimestampMs, c.options.NowMs()
	fsys, dir := c.options.FS, c.dir
	s.writing, s.newBytes, s.changedMs, s.lastMs = true, 0, 0, nowMs
	c.log.Info("taking a snapshot of the metadata", zap.Int64("end_offset", id.EndOffset), zap.Int32("epoch", int32(id.Epoch)))
	c.inBackground(func() {
		content, err := imageSnapshot(image, id.Epoch, version, voters, lastTimestampMs, timestampMs)
		if err == nil {
			err = writeSnapshotFile(fsys, dir, id, content)
		}
		c.call(func() { s.taken(c, storedSnapshot{id, int64(len(content)), lastTimestampMs}, err) })
	})
}

func (c *Controller) inBackground(work func()) {
	if c.options.Background != nil {
		c.options.Background(work)
		return
	}
	c.working.Go(work)
}

func imageSnapshot(image *metadata.Image, epoch record.LeaderEpoch, kraftVersion int16, voters quorum.VoterSet, lastTimestampMs, nowMs int64) ([]byte, error) {
	level := image.FeatureLevel(metadata.FeatureMetadataVersion)
	w := newSnapshotWriter(epoch, kraftVersion, voters, lastTimestampMs, nowMs)
	image.SnapshotRecords(func(r logrecord.ClusterRecord) { w.add(r, metadata.RecordVersion(level, r)) })
	return w.finish()
}

func (s *snapshots) taken(c *Controller, stored storedSnapshot, err error) {
	s.writing = false
	if err != nil {
		// The log is still complete. Later records trigger a retry.
		c.log.Error("failed to write metadata snapshot", zap.Error(err))
		return
	}
	if stored.id.EndOffset > s.latestEnd() { // the leader may have sent a newer one in the meantime
		s.stored = append(s.stored, stored)
		c.core.SnapshotTaken(stored.id)
		s.cleanMs = 0
	} else if err := c.options.FS.Remove(c.dir + "/" + snapshotName(stored.id)); err != nil {
		c.log.Warn("failed to remove superseded snapshot", zap.Error(err))
	}
	s.plan(c)
}

// plan schedules the next retention check, unless there is nothing to delete.
func (s *snapshots) plan(c *Controller) {
	s.nextMs = math.MaxInt64
	if len(s.stored) > 1 || len(s.stored) == 1 && s.stored[0].id.EndOffset > c.partition.LogStartOffset() {
		s.nextMs = max(s.cleanMs, c.options.MonotonicMs())
	}
}

func (s *snapshots) tick(c *Controller, nowMs int64) error {
	if nowMs < s.nextMs {
		return nil
	}
	s.cleanMs = nowMs + cleanIntervalMs
	err := s.clean(c, c.options.NowMs())
	s.plan(c)
	return err
}

// clean deletes the oldest snapshots and their log prefix while size or age exceeds retention. It
// keeps the newest snapshot.
func (s *snapshots) clean(c *Controller, nowMs int64) error {
	policy := c.options.Snapshots
	size := c.partition.SizeBytes()
	for _, snapshot := range s.stored {
		size += snapshot.bytes
	}
	past := func(lastTimestampMs int64) bool {
		return policy.RetentionBytes >= 0 && size > policy.RetentionBytes || policy.RetentionMs >= 0 && nowMs-lastTimestampMs > policy.RetentionMs
	}
	first := -1 // index of the first retained snapshot
	if len(s.stored) > 0 && c.partition.LogStartOffset() < s.stored[0].id.EndOffset && past(s.stored[0].lastTimestampMs) {
		first = 0 // delete only the log before the first snapshot
	}
	for i := 0; i+1 < len(s.stored) && past(s.stored[i].lastTimestampMs); i++ {
		size -= s.stored[i].bytes
		first = i + 1
	}
	if first < 0 {
		return nil
	}
	id := s.stored[first].id
	if err := c.partition.AdvanceLogStartOffset(id.EndOffset); err != nil {
		return &Fault{err}
	}
	if _, err := c.partition.Retain(nowMs, c.core.HighWatermark()); err != nil {
		return &Fault{err}
	}
	c.core.SnapshotsDeleted(id)
	if err := s.keep(c, s.stored[first:]); err != nil {
		return &Fault{err}
	}
	c.log.Info("deleted old metadata", zap.Int64("log_start_offset", id.EndOffset), zap.Int("snapshots", first))
	return nil
}

// keep removes the files of all other snapshots, including the bootstrap snapshot.
func (s *snapshots) keep(c *Controller, stored []storedSnapshot) error {
	old := append([]storedSnapshot{{}}, s.stored...)
	for _, snapshot := range old {
		if slices.ContainsFunc(stored, func(kept storedSnapshot) bool { return kept.id == snapshot.id }) {
			continue
		}
		err := c.options.FS.Remove(c.dir + "/" + snapshotName(snapshot.id))
		if errors.Is(err, vfs.ErrInUse) {
			c.log.Warn("cannot remove an old metadata snapshot; it stays until the next start", zap.Error(err))
		} else if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	s.stored = slices.Clone(stored)
	return nil
}

// store writes a chunk of the leader's snapshot, and installs the snapshot after the last chunk.
func (s *snapshots) store(c *Controller, p quorum.SnapshotPiece) error {
	part := c.dir + "/" + snapshotName(p.ID) + partSuffix
	if p.Position == 0 {
		s.stopReceiving(c)
		f, err := createPart(c.options.FS, part)
		if err != nil {
			return err
		}
		s.receiving = f
	}
	if s.receiving == nil {
		return fmt.Errorf("chunk of %s at position %d arrived before the first chunk", part, p.Position)
	}
	if _, err := s.receiving.WriteAt(p.Bytes, p.Position); err != nil {
		return err
	}
	if !p.Last {
		return nil
	}
	err := s.receiving.Sync()
	if err = errors.Join(err, s.receiving.Close()); err != nil {
		return err
	}
	s.receiving = nil
	return s.install(c, p.ID, part)
}

// stopReceiving discards a partially fetched snapshot.
func (s *snapshots) stopReceiving(c *Controller) {
	if s.receiving != nil {
		_ = s.receiving.Close()
		_ = c.options.FS.Remove(s.receiving.Name()) // the next start tries again
		s.receiving = nil
	}
}

// install replaces the log and the machine with the leader's snapshot. An unreadable one is fetched
// again later.
func (s *snapshots) install(c *Controller, id quorum.SnapshotID, part string) error {
	machine := metadata.NewMachine(c.options.Machine)
	loaded, err := loadSnapshot(c.options.FS, part, id, machine)
	if err != nil {
		c.log.Error("invalid snapshot from the leader; will fetch it again", zap.Error(err))
		c.core.SnapshotFailed()
		return nil
	}
	if err := putSnapshotInPlace(c.options.FS, c.dir, id); err != nil {
		return err
	}
	if err := c.partition.TruncateFullyAndStartAt(id.EndOffset); err != nil {
		return err
	}
	if err := s.keep(c, []storedSnapshot{{id, loaded.bytes, loaded.lastTimestampMs}}); err != nil {
		return err
	}
	s.newBytes, s.changedMs, s.lastMs, s.lastTimestampMs = 0, 0, c.options.MonotonicMs(), loaded.lastTimestampMs
	c.downtime.noteChange(loaded.lastTimestampMs)
	c.machine = machine
	c.log.Info("installed metadata snapshot from the leader", zap.Int64("end_offset", id.EndOffset), zap.Int32("epoch", int32(id.Epoch)))
	c.core.SnapshotInstalled(id, loaded.state.Voters, loaded.state.Versions)
	d := machine.PublishOver(c.image.Load(), metadata.BrokerID(c.core.LeaderID()))
	c.published(d, machine.Save())
	return nil
}
