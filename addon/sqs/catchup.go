package sqs

// This node may have yet to learn of a change that a client has made through another. Clients do not
// retry a refusal, so one that rests on an absence from the metadata needs current metadata.

import (
	"context"
	"errors"
	"slices"
	"time"

	"sluice/addon/sqs/sqswire"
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

// recheckAbsence makes each ErrNoQueue in errs retriable if a queue of that name exists after all. A node
// that is behind sends to the topic of a queue that has since been deleted and created again.
func (c *call) recheckAbsence(name string, errs []error) {
	absent := func(err error) bool { return errors.Is(err, sqswire.ErrNoQueue) }
	if !slices.ContainsFunc(errs, absent) {
		return
	}
	_, verdict := c.find(name)
	if verdict == nil {
		verdict = sqswire.Unavailable.Errorf("The queue has just been deleted and created again. Repeat the request.")
	}
	for i, err := range errs {
		if absent(err) {
			errs[i] = verdict
		}
	}
}

// refresh catches up if the controller responds soon.
func (c *call) refresh() {
	ctx, cancel := context.WithTimeout(c.ctx, refreshTimeout)
	defer cancel()
	_ = c.CatchUp(ctx) // workers must be able to start while the controller is down
}
