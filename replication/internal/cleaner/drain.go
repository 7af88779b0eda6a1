package cleaner

import (
	"context"

	"sluice/storage/compact"
)

// Drain compacts on the caller's goroutine, alongside the threads, until no log is due or busy.
func (c *Cleaner) Drain(ctx context.Context) error {
	var worker compact.Cleaner
	defer worker.Release()
	for ctx.Err() == nil && c.threads() > 0 {
		before := c.Stats().Compactions
		c.cleanOne(ctx, &worker)
		for _, l := range c.options.Logs() {
			if done := c.compaction(l); done != nil {
				select {
				case <-done:
				case <-ctx.Done():
				}
			}
		}
		if c.Stats().Compactions == before {
			break
		}
	}
	return ctx.Err()
}
