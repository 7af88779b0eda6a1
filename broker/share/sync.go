package share

import (
	"errors"
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"go.uber.org/zap"

	"sluice/broker/coordinator/sharestate"
	"sluice/broker/share/delivery"
	"sluice/internal/clock"
	"sluice/protocol/kafkaerr"
)

// retryBackoff is the pause after a failed load, save or scan.
const retryBackoff = 200 * time.Millisecond

// scheduleSyncLocked starts a save, or else a load: see rule 1 of sharePartition.
func (p *sharePartition) scheduleSyncLocked() {
	unsaved := false
	if p.window != nil {
		_, unsaved = p.window.Unsaved()
	}
	switch {
	case p.syncing:
	case unsaved, p.window != nil && p.needsLogEpoch:
		p.spawnLocked(&p.syncing, func() { p.handleSyncError(p.save()) })
	case p.stale:
		reloads := p.reloads
		p.spawnLocked(&p.syncing, func() { p.handleSyncError(p.load(reloads)) })
	}
}

// handleSyncError closes the partition, or pauses before scheduleLocked starts the step again.
func (p *sharePartition) handleSyncError(err error) {
	p.mu.Lock()
	p.syncErr = err
	p.mu.Unlock()
	switch {
	case err == nil, p.ctx.Err() != nil:
	case errors.Is(err, kerr.CoordinatorNotAvailable):
		p.logger().Warn("share coordinator unavailable; retrying")
		// The clients stop waiting, but their changes stay in the window and can still be saved.
		p.update(func(*delivery.Window) { p.settleLocked(math.MaxUint64, err) })
		fallthrough
	case errors.Is(err, kerr.OffsetNotAvailable):
		_ = clock.Sleep(p.ctx, p.leader.Clock, retryBackoff) // scheduleLocked checks ctx
	case errors.Is(err, kerr.FencedLeaderEpoch), errors.Is(err, kerr.FencedStateEpoch):
		p.close(kerr.NotLeaderForPartition)
	case errors.Is(err, kerr.InvalidRequest): // the group has no state for the partition
		p.close(kafkaerr.New(kerr.UnknownServerError, err.Error()))
	default:
		p.close(err)
	}
}

// save writes all changes so far in one request.
func (p *sharePartition) save() error {
	write := sharestate.Request{Op: sharestate.Write, Key: p.key, LostFrom: new(p.lostFrom)}
	var revision delivery.Revision
	var lost int64
	loaded := p.update(func(w *delivery.Window) {
		lost = p.unsavedLost
		revision, _ = w.Unsaved()
		write.State = w.Changes()
		write.Leases = p.unsavedLeasesLocked()
	})
	if !loaded {
		return nil
	}
	write.StateEpoch = p.stateEpoch
	write.LeaderEpoch = int32(p.leaderEpoch)
	if _, err := p.leader.State.Do(p.ctx, write); err != nil {
		return err
	}
	p.savedStart = write.StartOffset
	p.update(func(w *delivery.Window) {
		w.Saved(revision)
		p.needsLogEpoch = false
		p.unsavedLost -= lost
		p.reportLost(lost, write.StartOffset)
		p.leasesSavedLocked(revision)
		// The queue advances before the clients hear, so that the back-off of a confirmed release
		// has started.
		p.advanceLocked(false)
		p.settleLocked(revision, nil)
	})
	return nil
}

// load builds the window of the saved state. It keeps one that matches, and with it the locks.
func (p *sharePartition) load(reloads int) error {
	saved, err := p.readState()
	if err != nil {
		return err
	}
	p.lostFrom, err = LostFrom(p.replica, p.leaderEpoch, saved)
	if err != nil {
		return err
	}
	// The coordinator cuts its state only with the next save. Until then, a restore can bring the
	// records back without a repeated delivery.
	isCut := sharestate.Reaches(saved, p.lostFrom)
	if isCut {
		saved = sharestate.Cut(saved, p.lostFrom)
	}
	w, err := p.restore(saved)
	if err != nil {
		return err
	}
	needsLogEpoch := p.lacksLogEpoch(saved)
	p.mu.Lock()
	defer p.mu.Unlock()
	matches := p.window != nil && saved.StateEpoch == p.stateEpoch && saved.StartOffset == p.savedStart
	if !matches && p.ctx.Err() == nil {
		p.settleLocked(math.MaxUint64, kerr.InvalidRecordState) // their revisions are the old window's
		if isCut {
			p.logger().Warn("the log has lost records that the group has received; it goes on with those that replace them", zap.Int64("lost_from_offset", p.lostFrom))
		}
		p.window = w
		p.needsLogEpoch = needsLogEpoch
		p.unsavedLost = 0
		p.stateEpoch = saved.StateEpoch
		p.savedStart = saved.StartOffset
		p.restoreLeasesLocked(w, saved.Leases)
		p.queue = nil // or configureLocked would keep the old window's
		p.configureLocked(w)
	}
	p.stale = p.reloads != reloads
	return nil
}

// restore builds the window of a saved state, by share.auto.offset.reset if it has no start offset.
func (p *sharePartition) restore(saved sharestate.State) (*delivery.Window, error) {
	settings := p.leader.Settings(p.key.Group)
	if saved.StartOffset != sharestate.Unset {
		return delivery.Restore(rulesOf(settings), saved), nil
	}
	start, err := offsetAt(p.replica, p.leaderEpoch, settings.ResetTimestamp(p.leader.logNowMs()))
	if err != nil {
		return nil, err
	}
	return delivery.New(start), nil
}

// reportLost counts and logs unfinished records of a queue that are no longer in the log.
func (p *sharePartition) reportLost(records, startOffset int64) {
	if records == 0 {
		return
	}
	p.lost.Add(records)
	p.logger().Warn("retention, DeleteRecords or compaction removed unfinished records of a queue; they get no dead letters",
		zap.Int64("records", records), zap.Int64("start_offset", startOffset))
}
