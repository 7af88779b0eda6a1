package record

import (
	"context"
	"sync/atomic"
	"time"
)

// stall detects in-flight records that get no acknowledgement. kgo's delivery timeout does not work
// here: it counts from the record's timestamp, which may be years old in a copy.
type stall struct {
	// The records that have been sent, and those that have been acknowledged or have failed. A timer
	// for each would cost a twentieth of the command's time.
	sent, answered atomic.Int64
}

// stallChecks is how often a stall looks at its counts within the limit.
const stallChecks = 20

// watch calls happened when records are in flight and none is acknowledged within limit. What transit gains
// meanwhile does not count: see connect.Client.TransitTime.
func (s *stall) watch(ctx context.Context, limit time.Duration, transit func() time.Duration, happened func()) {
	interval := max(limit/stallChecks, time.Millisecond)
	tick := time.NewTicker(interval)
	defer tick.Stop()
	// Counting ticks leaves out the time for which the process is suspended.
	silence, before, transitBefore := time.Duration(0), int64(0), transit()
	for silence-(transit()-transitBefore) <= limit {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		silence += interval
		if answered := s.answered.Load(); answered != before || answered == s.sent.Load() {
			silence, before, transitBefore = 0, answered, transit()
		}
	}
	happened()
}
