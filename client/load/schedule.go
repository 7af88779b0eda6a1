// Package load has the schedule, the record values and the latency histogram of a load test. Both
// `sluice perf` and the benchmarks in compat-tests/perf use it.
//
// Concurrency: a Histogram is safe for concurrent use. The package starts no goroutine.
package load

import (
	"context"
	"iter"
	"time"
)

// A Schedule spaces records evenly from its start. A sender that falls behind catches up, so a stall
// does not lower the load.
type Schedule struct {
	Records   int64
	PerSecond float64 // if 0, all records are due at the start
	// Sleep, if set, replaces the runtime's timer, which can be a millisecond late. It may return early.
	Sleep func(time.Duration)
}

// Run starts the schedule. It yields the index and the due time of each record once that time has
// come, until ctx ends.
func (s Schedule) Run(ctx context.Context) iter.Seq2[int64, time.Time] {
	return func(yield func(int64, time.Time) bool) {
		start := time.Now()
		for i := range s.Records {
			due := start
			if s.PerSecond > 0 {
				due = start.Add(time.Duration(float64(i) / s.PerSecond * float64(time.Second)))
				s.wait(ctx, due)
			}
			if ctx.Err() != nil || !yield(i, due) {
				return
			}
		}
	}
}

// wait returns at due, or earlier if ctx ends.
func (s Schedule) wait(ctx context.Context, due time.Time) {
	for left := time.Until(due); left > 0 && ctx.Err() == nil; left = time.Until(due) {
		if s.Sleep != nil {
			s.Sleep(left)
			continue
		}
		select {
		case <-time.After(left):
		case <-ctx.Done():
		}
	}
}
