package clock

import (
	"math"
	"sync"
	"sync/atomic"
	"time"
)

// Adjustable is a Clock that runs at the system's pace and can also be advanced.
type Adjustable struct {
	base   Clock
	offset atomic.Int64 // sum of all advances, as a time.Duration; written under mu

	mu      sync.Mutex
	pending map[*adjustableTimer]time.Duration // deadlines, in Elapsed time
}

// NewAdjustable returns a clock that starts at the system time.
func NewAdjustable() *Adjustable { return NewAdjustableFrom(nil) }

// NewAdjustableFrom returns a clock that follows base, or the system clock if base is nil.
func NewAdjustableFrom(base Clock) *Adjustable {
	return &Adjustable{base: OrSystem(base), pending: map[*adjustableTimer]time.Duration{}}
}

// Offset returns the sum of all advances.
func (a *Adjustable) Offset() time.Duration { return time.Duration(a.offset.Load()) }

// NowMs implements Clock.
func (a *Adjustable) NowMs() int64 {
	return a.base.NowMs() + a.Offset().Milliseconds()
}

// Elapsed implements Clock.
func (a *Adjustable) Elapsed() time.Duration {
	return a.base.Elapsed() + a.Offset()
}

// AfterFunc implements Clock.
func (a *Adjustable) AfterFunc(d time.Duration, f func()) Timer {
	t := &adjustableTimer{clock: a, f: f}
	t.base = a.base.AfterFunc(math.MaxInt64, t.fire)
	t.Reset(d)
	return t
}

// Advance moves wall-clock and monotonic time forward by d, which must not be negative. Timers
// that become due fire in their own goroutines; Advance does not wait for them.
func (a *Adjustable) Advance(d time.Duration) {
	for _, f := range a.advance(d) {
		go f()
	}
}

// AdvanceAndWait is Advance, but returns only when the functions of those timers have returned.
func (a *Adjustable) AdvanceAndWait(d time.Duration) {
	var all sync.WaitGroup
	for _, f := range a.advance(d) {
		all.Go(f)
	}
	all.Wait()
}

func (a *Adjustable) advance(d time.Duration) (due []func()) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.offset.Add(int64(d))
	now := a.Elapsed()
	for t, deadline := range a.pending {
		if deadline > now {
			t.base.Reset(deadline - now)
			continue
		}
		t.base.Stop()
		delete(a.pending, t)
		due = append(due, t.f)
	}
	return due
}

type adjustableTimer struct {
	clock *Adjustable
	base  Timer
	f     func()
}

// fire calls f unless the timer was stopped or postponed after its base timer expired.
func (t *adjustableTimer) fire() {
	a := t.clock
	a.mu.Lock()
	deadline, pending := a.pending[t]
	due := pending && deadline <= a.Elapsed()
	if due {
		delete(a.pending, t)
	}
	a.mu.Unlock()
	if due {
		t.f()
	}
}

func (t *adjustableTimer) Stop() bool {
	a := t.clock
	a.mu.Lock()
	defer a.mu.Unlock()
	_, pending := a.pending[t]
	delete(a.pending, t)
	t.base.Stop()
	return pending
}

func (t *adjustableTimer) Reset(d time.Duration) bool {
	a := t.clock
	a.mu.Lock()
	defer a.mu.Unlock()
	_, pending := a.pending[t]
	now := a.Elapsed()
	a.pending[t] = now + min(d, math.MaxInt64-now)
	t.base.Reset(d)
	return pending
}
