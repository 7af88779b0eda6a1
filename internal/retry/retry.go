// Package retry repeats an attempt with pauses: a request that may fail for a while, or a look at a
// condition that nothing announces.
//
// Every loop makes its first attempt at once, even if its context has ended. It makes no further one
// after the context has ended or the policy's limit is reached, and never pauses after the last.
//
// A Policy is a value, and safe for concurrent use if its Random is.
package retry

import (
	"context"
	"errors"
	"iter"
	"math/rand/v2"
	"time"

	"sluice/internal/clock"
)

// Policy says how long to pause, and when to give up. Only First is required.
type Policy struct {
	// First is the first pause. If Max is larger, each further pause doubles up to Max, and all are
	// shortened by up to a fifth at random, so that callers that failed together do not return together.
	First, Max time.Duration
	// Attempts limits their number, and Patience the time within which they begin. Zero is no limit.
	Attempts int
	Patience time.Duration

	Clock  clock.Clock    // nil for the system's
	Random func() float64 // in [0, 1); nil for math/rand's
}

const jitter = 0.2

// Every returns a policy with a constant pause on the system's clock, and no limit.
func Every(pause time.Duration) Policy { return Policy{First: pause} }

// On returns the policy with another clock.
func (p Policy) On(c clock.Clock) Policy {
	p.Clock = c
	return p
}

// Pause returns the time to wait after a number of failures in a row, which is at least 1.
func (p Policy) Pause(failures int) time.Duration {
	if p.Max <= p.First || p.First <= 0 {
		return p.First
	}
	pause := p.First
	for ; failures > 1 && pause < p.Max; failures-- {
		pause += min(pause, p.Max-pause)
	}
	random := p.Random
	if random == nil {
		random = rand.Float64
	}
	return pause - time.Duration(float64(pause)*jitter*random())
}

// Loop yields the numbers of the attempts, from 1. The body leaves the loop when it is done.
func (p Policy) Loop(ctx context.Context) iter.Seq[int] {
	return func(yield func(int) bool) {
		c := clock.OrSystem(p.Clock)
		began := c.Elapsed()
		for attempt := 1; yield(attempt) && attempt != p.Attempts; attempt++ {
			pause := p.Pause(attempt)
			if p.Patience > 0 {
				left := p.Patience - (c.Elapsed() - began)
				if left <= 0 {
					return
				}
				pause = min(pause, left)
			}
			if clock.Sleep(ctx, c, pause) != nil || ctx.Err() != nil {
				return
			}
		}
	}
}

// Do repeats attempt while it fails with an error that is retriable. It returns the last attempt's
// error, which says more than that of the context. A nil retriable accepts every error.
func (p Policy) Do(ctx context.Context, retriable func(error) bool, attempt func() error) (err error) {
	for range p.Loop(ctx) {
		err = attempt()
		if err == nil || retriable != nil && !retriable(err) {
			break
		}
	}
	return err
}

// ErrLimit is the result of Until if the policy's limit is reached first.
var ErrLimit = errors.New("gave up waiting")

// Until returns nil once done is true. Otherwise it returns the context's error or ErrLimit.
func (p Policy) Until(ctx context.Context, done func() bool) error {
	for range p.Loop(ctx) {
		if done() {
			return nil
		}
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	return ErrLimit
}
