// Package clock is the source of time for everything that affects data or clients: record
// timestamps, retention, compaction, group and transaction timeouts, and delayed requests.
//
// A node has one Clock, which package broker passes to each driver. Deterministic cores take the
// time as an argument instead. Failure detection (the quorum, broker heartbeats, socket deadlines)
// stays on the system's monotonic time, so advancing a Clock causes no election or disconnect.
//
// Every Clock is safe for concurrent use.
package clock

import (
	"context"
	"time"
)

// Clock reads the time and schedules functions.
type Clock interface {
	// NowMs returns the wall-clock time in Unix milliseconds. It jumps when the system time is set.
	NowMs() int64
	// Elapsed returns the monotonic time since an arbitrary origin. Timers follow this time.
	Elapsed() time.Duration
	// AfterFunc calls f once d has elapsed. It never calls f on the caller's stack.
	AfterFunc(d time.Duration, f func()) Timer
}

// Timer is a call scheduled by AfterFunc. Its methods behave like those of time.Timer.
type Timer interface {
	Stop() bool
	Reset(d time.Duration) bool
}

// System returns the operating system's clock, or the fake one inside a testing/synctest bubble.
func System() Clock { return &system{origin: time.Now()} }

// OrSystem returns c, or the system clock if c is nil.
func OrSystem(c Clock) Clock {
	if c == nil {
		return System()
	}
	return c
}

type system struct{ origin time.Time }

func (s *system) NowMs() int64                              { return time.Now().UnixMilli() }
func (s *system) Elapsed() time.Duration                    { return time.Since(s.origin) }
func (s *system) AfterFunc(d time.Duration, f func()) Timer { return time.AfterFunc(d, f) }

// Sleep waits until d has elapsed on c. It returns ctx's error if ctx ends first.
func Sleep(ctx context.Context, c Clock, d time.Duration) error {
	due := make(chan struct{})
	timer := c.AfterFunc(d, func() { close(due) })
	defer timer.Stop()
	select {
	case <-due:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
