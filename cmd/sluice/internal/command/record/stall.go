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

// watch calls happened when records are in flight and none is acknowledged within limit.
func (s *stall) watch(ctx context.Context, limit time.Duration, happened func()) {
	tick := time.NewTicker(max(limit/stallChecks, time.Millisecond))
	defer tick.Stop()
	for silent, before := 0, int64(0); silent <= stallChecks; silent++ {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		if answered := s.answered.Load(); answered != before || answered == s.sent.Load() {
			silent, before = -1, answered
		}
	}
	happened()
}
