package broker

import (
	"context"
	"errors"
	"fmt"
	"time"

	"go.uber.org/zap"

	"sluice/broker/internal/backend"
	"sluice/broker/internal/share"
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

// Clock reads the clock that AdvanceClock moves.
func (c *Controls) Clock() ClockStatus {
	now := c.clock.Load()
	return ClockStatus{NowMs: now.NowMs(), OffsetMs: now.Offset().Milliseconds()}
}

// AdvanceClock makes the existing records, offsets, transactions and share locks older by d, and
// returns when retention, compaction and the timeouts have taken effect. Record timestamps, group
// sessions and failure detection stay on real time. Stopped nodes do not age their records.
func (c *Controls) AdvanceClock(ctx context.Context, d time.Duration) error {
	return c.onWholeCluster(ctx, func() error {
		now := c.clock.Load()
		if d = d.Truncate(time.Millisecond); d <= 0 || d > maxClockOffset-now.Offset() {
			return invalidf("the clock advances by at least 1 ms, and by at most 100 years in total")
		}
		_, err := c.newest()
		if err != nil {
			return err
		}
		c.aging.Lock()
		for _, s := range c.slots {
			if b := s.current.Load(); b.ready.Load() {
				err = errors.Join(err, b.replicas.Age(d.Milliseconds()))
			}
		}
		now.AdvanceAndWait(d)
		c.aging.Unlock()
		c.log.Info("clock advanced", zap.Duration("by", d), zap.Duration("offset", now.Offset()))
		nodes := c.reachable()
		for _, b := range nodes { // first, because an open transaction holds back compaction
			err = errors.Join(err, pollUntil(ctx, func() error { return b.transactions.CheckTimeouts(ctx) }))
		}
		for _, b := range nodes {
			err = errors.Join(err, pollUntil(ctx, func() error { return b.groups.ExpireOffsets(ctx) }), b.replicas.CleanNow(ctx))
		}
		if err != nil {
			return fmt.Errorf("the clock has advanced, but not every effect is complete: %w", err)
		}
		return nil
	})
}

// expiryClock returns the clock of the coordinators and the share partitions.
func (b *Broker) expiryClock() clock.Clock {
	if b.controlsEnabled() != nil {
		return b.clock
	}
	return b.controls.clock.Load()
}

// sessionClock is the group coordinator's clock. An advance moves only its wall-clock time, so
// offsets age while the members, whose heartbeats follow real time, keep their sessions.
type sessionClock struct {
	clock.Clock
	wall clock.Clock
}

func (c sessionClock) NowMs() int64 { return c.wall.NowMs() }

// logTime returns nil unless the clock can be advanced.
func (b *Broker) logTime() share.LogTime {
	if b.controlsEnabled() != nil {
		return nil
	}
	return agedLogTime{b.clock, b.controls}
}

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
