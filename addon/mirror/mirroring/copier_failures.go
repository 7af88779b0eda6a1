package mirroring

// What a copier does with a partition that has failed: it pauses it, and shows the failure if that lasts.

import (
	"context"
	"errors"
	"fmt"
	"time"

	"go.uber.org/zap"

	"sluice/addon/mirror/status"
	"sluice/broker/service"
	"sluice/internal/retry"
)

// quietFailures in a row are not shown if they usually pass, because each election causes some.
const quietFailures = 3

var backoff = retry.Policy{First: 100 * time.Millisecond, Max: 5 * time.Second}

// fail drops the cursors of copies that the caller has taken. They begin again after a pause.
func (c *copier) fail(err error, copies ...*partitionCopy) {
	why := conditionOf(err)
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, p := range copies {
		if p.cursor != nil && p.cursor.SourceEnd >= 0 {
			p.sourceEnd = p.cursor.SourceEnd
		}
		p.cursor, p.route = nil, nil
		p.failures++
		p.failedAt = p.replica.LogEndOffset()
		p.retryAt = c.o.Clock.Elapsed() + backoff.Pause(p.failures)
		final := p.shown.Diverged != "" // no later failure replaces that state
		lasting := !why.State.Passes() || p.failures > quietFailures
		if lasting && !final && !errors.Is(err, context.Canceled) {
			c.showLocked(p, why)
		}
	}
}

func (c *copier) showLocked(p *partitionCopy, now status.Condition) {
	if now.State != p.condition.State && now.State.NeedsOperator() { // the supervisor logs the others, once
		c.o.Log.Error("mirror has halted a partition", zap.String("mirror", c.name), zap.String("topic", p.name), zap.Int32("partition", p.Index),
			zap.String("state", string(now.State)), zap.String("reason", now.Detail), zap.String("next_step", now.State.NextStep(c.name)))
	}
	c.setConditionLocked(p, now)
}

func (c *copier) setConditionLocked(p *partitionCopy, now status.Condition) {
	if !p.condition.State.Failed() {
		p.failingSince = c.o.Clock.Elapsed()
	}
	p.condition = now
}

// failures returns the partitions that are not being copied.
func (c *copier) failures() (all []service.ItemFailure) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, p := range c.copies {
		if p.condition.State.Failed() {
			err := fmt.Errorf("copy of %s-%d by mirror %s: %w", p.name, p.Index, c.name, p.condition)
			all = append(all, service.ItemFailure{Err: err, Failing: c.o.Clock.Elapsed() - p.failingSince})
		}
	}
	return all
}
