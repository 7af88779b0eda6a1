package sqs

// This node may have yet to learn of a change that a client has made through another. Clients do not
// retry a refusal, so one that rests on an absence from the metadata needs current metadata.

import (
	"context"
	"time"

	"sluice/broker/internal/sqs/sqswire"
)

// refreshTimeout limits how long an unreachable controller delays a request that can do without it.
const refreshTimeout = 2 * time.Second

// confirm reports whether a fact holds in the metadata, and catches up before it denies that. The
// error names the fact.
func (c *call) confirm(fact string, holds func() bool) (bool, error) {
	if holds() {
		return true, nil
	}
	ctx, cancel := context.WithTimeout(c.ctx, patience)
	defer cancel()
	if err := c.CatchUp(ctx); err != nil {
		return false, sqswire.Unavailable.Errorf("This node cannot reach the controller, so it cannot tell whether %s.", fact)
	}
	return holds(), nil
}

// refresh catches up if the controller responds soon.
func (c *call) refresh() {
	ctx, cancel := context.WithTimeout(c.ctx, refreshTimeout)
	defer cancel()
	_ = c.CatchUp(ctx) // workers must be able to start while the controller is down
}
