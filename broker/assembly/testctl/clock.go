package testctl

import (
	"context"
	"errors"
	"fmt"
	"time"

	"go.uber.org/zap"

	"sluice/broker/addon"
	"sluice/broker/backend"
	"sluice/internal/clock"
	"sluice/replication/replica"
)

// maxClockOffset keeps deadlines within the range of a time.Duration.
const maxClockOffset = 100 * 365 * 24 * time.Hour

// ClockStatus is the time by which data expires.
type ClockStatus struct {
	NowMs    int64 `json:"now_ms"`
	OffsetMs int64 `json:"offset_ms" doc:"The sum of all advances."`
}

// Clock implements broker.Controls.
func (c *Controls) Clock() ClockStatus {
	now := c.clock.Load()
	return ClockStatus{NowMs: now.NowMs(), OffsetMs: now.Offset().Milliseconds()}
}

// AdvanceClock implements broker.Controls.
func (c *Controls) AdvanceClock(ctx context.Context, d time.Duration) error {
	return c.onWholeCluster(ctx, func() error {
		now := c.clock.Load()
		d = d.Truncate(time.Millisecond)
		if d <= 0 || d > maxClockOffset-now.Offset() {
			return invalidf("the clock advances by at least 1 ms, and by at most 100 years in total")
		}
		_, err := c.newestLocked()
		if err != nil {
			return err
		}
		for _, n := range c.reachable() { // the advance starts a retention check, which must know the newest queue
			err = errors.Join(err, addon.PollUntil(ctx, func() error { return n.Sweeper().SweepNow(ctx) }))
		}
		c.aging.Lock()
		for _, n := range c.host.Nodes() {
			if n.Running() {
				err = errors.Join(err, n.Replicas().Age(d.Milliseconds()))
			}
		}
		now.AdvanceAndWait(d)
		c.aging.Unlock()
		c.log.Info("clock advanced", zap.Duration("by", d), zap.Duration("offset", now.Offset()))
		nodes := c.reachable()
		for _, n := range nodes { // first, because an open transaction holds back compaction
			err = errors.Join(err, addon.PollUntil(ctx, func() error { return n.Transactions().CheckTimeouts(ctx) }))
		}
		for _, n := range nodes { // before retention, which waits for the queues
			err = errors.Join(err, addon.PollUntil(ctx, func() error { return n.Sweeper().SweepNow(ctx) }))
		}
		err = errors.Join(err, c.settleAddons(ctx))
		for _, n := range nodes {
			err = errors.Join(err, n.Replicas().CleanNow(ctx))
		}
		for _, n := range nodes { // last, because an idle offset stays as long as its record
			err = errors.Join(err, addon.PollUntil(ctx, func() error { return n.Groups().ExpireOffsets(ctx) }))
		}
		if err != nil {
			return fmt.Errorf("the clock has advanced, but not every effect is complete: %w", err)
		}
		return nil
	})
}

// agedLogTime is the share.LogTime of a clock that can be advanced.
type agedLogTime struct {
	clock.Clock
	controls *Controls
}

// LeadMs implements share.LogTime: the advances before an append are those that did not age it.
func (t agedLogTime) LeadMs(r backend.Replica, offset int64) int64 {
	t.controls.aging.RLock()
	defer t.controls.aging.RUnlock()
	return t.controls.clock.Load().Offset().Milliseconds() - r.(*replica.Replica).AgedMs(offset)
}
