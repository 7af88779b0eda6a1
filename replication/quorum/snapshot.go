package quorum

import (
	"fmt"
	"slices"
)

// startSnapshot starts fetching a snapshot, because the leader has deleted the next records.
func (f *follower) startSnapshot(c *Core, id SnapshotID) error {
	switch {
	case id.EndOffset <= 0 || id.Epoch < 0 || id.Epoch > c.epoch:
		return fmt.Errorf("leader %d of epoch %d names a snapshot at offset %d of epoch %d", c.leaderID, c.epoch, id.EndOffset, id.Epoch)
	case id.EndOffset < c.committedEnd() || id.Epoch < c.EpochAt(c.committedEnd()).Epoch:
		return c.conflict("leader %d of epoch %d names a snapshot at offset %d of epoch %d; the log here ends at %d in epoch %d, and is committed up to %d", c.leaderID, c.epoch, id.EndOffset, id.Epoch, c.log.end, c.log.lastEpoch(), c.committedEnd())
	case id.EndOffset <= c.log.end && id.Epoch == c.log.lastEpoch() || slices.Contains(c.log.snapshots, id):
		return fmt.Errorf("leader %d of epoch %d names a snapshot at offset %d of epoch %d; the log here ends at %d in epoch %d, and is committed up to %d", c.leaderID, c.epoch, id.EndOffset, id.Epoch, c.log.end, c.log.lastEpoch(), c.highWatermark)
	}
	f.snapshot = &snapshotFetch{id: id}
	return nil
}

// snapshotGone handles SNAPSHOT_NOT_FOUND. The next fetch response names a newer snapshot.
func (c *Core) snapshotGone() {
	if f, ok := c.role.(*follower); ok {
		f.snapshot = nil
		f.resetFetchTimeout(c)
	}
}

// snapshotResponse hands the next part of a snapshot to the driver.
func (c *Core) snapshotResponse(m FetchSnapshotResponse) error {
	f, ok := c.role.(*follower)
	if !ok || f.snapshot == nil {
		return nil
	}
	s := f.snapshot
	end := s.position + int64(len(m.Bytes))
	if m.Snapshot != s.id || m.Position != s.position || end > m.Size || len(m.Bytes) == 0 {
		f.snapshot = nil
		return fmt.Errorf("leader %d of epoch %d sent %d bytes at %d of %d of snapshot %v; expected position %d of %v", c.leaderID, c.epoch, len(m.Bytes), m.Position, m.Size, m.Snapshot, s.position, s.id)
	}
	f.resetFetchTimeout(c)
	f.installing = end == m.Size
	c.ready.Snapshot = &SnapshotPiece{ID: s.id, Position: s.position, Bytes: m.Bytes, Last: f.installing}
	s.position = end
	return nil
}

// SnapshotInstalled records that a fetched snapshot is valid and durable and that the log restarts
// at its end offset. voters and versions come from its control records.
func (c *Core) SnapshotInstalled(id SnapshotID, voters []VotersAt, versions []VersionAt) {
	c.log.restartAt(id)
	c.states.voters, c.states.versions = voters, versions
	c.persistedEnd = id.EndOffset
	c.highWatermark = max(c.highWatermark, id.EndOffset)
	if f, ok := c.role.(*follower); ok {
		f.snapshot, f.installing = nil, false
		f.fetch(c)
	}
}

// SnapshotFailed records that a fetched snapshot was unusable. The follower retries later.
func (c *Core) SnapshotFailed() {
	if f, ok := c.role.(*follower); ok {
		f.snapshot, f.installing = nil, false
		f.badSnapshot = c.nowMs + c.config.FetchTimeoutMs/2
	}
}
