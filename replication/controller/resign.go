package controller

import "time"

// resignAndWait steps down before shutdown, so that the other voters need not wait for a timeout.
//
// It first lets the clients' operations that are in the log commit. The next leader would commit them
// anyway, and then refuse their retries, as with TOPIC_ALREADY_EXISTS.
func (c *Controller) resignAndWait(timer *time.Timer) error {
	timeoutMs := c.options.Timing.FetchTimeoutMs / 2
	if c.clientWaits() {
		if err := c.windDown(timer, timeoutMs, func() bool { return !c.clientWaits() }); err != nil {
			return err
		}
	}
	if !c.Resign() {
		return nil
	}
	return c.windDown(timer, timeoutMs, c.core.ResignationKnown)
}

// clientWaits reports whether a client's operation awaits its commit. The nodes' own operations are
// safe to repeat, and would only delay a stop of all nodes.
func (c *Controller) clientWaits() bool {
	if c.active == nil {
		return false
	}
	for _, group := range c.active.waiting {
		for _, t := range group.tasks {
			if t.response != nil && !forNode(t.response) {
				return true
			}
		}
	}
	return false
}

// windDown takes part in the quorum and refuses new operations, until done or the timeout.
func (c *Controller) windDown(timer *time.Timer, timeoutMs int64, done func() bool) error {
	until := c.options.MonotonicMs() + timeoutMs
	for {
		if err := c.advance(); err != nil {
			c.fail(err)
			return err
		}
		left := until - c.options.MonotonicMs()
		if done() || left <= 0 {
			return nil
		}
		// Only the core ticks here. Other work that is due would make this loop spin.
		timer.Reset(time.Duration(min(c.core.NextTickMs(), until)-c.options.MonotonicMs()) * time.Millisecond)
		select {
		case call := <-c.calls:
			call()
		case t := <-c.queue:
			refuse([]*task{t}, ErrNotController)
		case <-timer.C:
			c.core.Tick(c.options.MonotonicMs())
		}
	}
}
