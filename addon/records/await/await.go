// Package await waits for a group, a queue, a topic's records or an idle application, for `sluice wait`
// and for tests that embed a broker. The group, queue or topic need not exist yet.
//
// No request shows a whole cluster at one moment, so a wait orders its requests such that their results
// prove its condition for one moment; see finished. The decisions read through the interface cluster,
// which lets a seeded model act between any two requests.
//
// A wait changes nothing. It outlasts a failure that may pass, such as an election, and ends at once
// at any other, such as a missing permission. If its context ends first, the error is an *Unmet.
// The package keeps no state between calls.
package await

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/internal/retry"
)

var pauses = retry.Policy{First: 10 * time.Millisecond, Max: 200 * time.Millisecond}

// Unmet is the error of a wait whose context has ended.
type Unmet struct {
	Seen  error // what the wait last saw instead
	Cause error // of the context

	forRecords bool // set by Topic, so that Explain adds the groups that may have yet to write them
}

func (u *Unmet) Error() string   { return u.Seen.Error() }
func (u *Unmet) Unwrap() []error { return []error{u.Seen, u.Cause} }

type watchKey struct{}

// Watch returns a context with which a wait also passes to watch what is outstanding after each look.
func Watch(ctx context.Context, watch func(outstanding error)) context.Context {
	return context.WithValue(ctx, watchKey{}, watch)
}

func notify(ctx context.Context, outstanding error) {
	if watch, ok := ctx.Value(watchKey{}).(func(error)); ok {
		watch(outstanding)
	}
}

// poll repeats look until it returns nil. A look that the context cuts short counts only if it is the first.
func poll(ctx context.Context, look func() error) error {
	var seen error
	for range pauses.Loop(ctx) {
		err := look()
		if err == nil || lasting(err) {
			return err
		}
		if seen == nil || !ended(ctx) {
			seen = err
			notify(ctx, seen)
		}
	}
	return &Unmet{Seen: seen, Cause: context.Cause(ctx)}
}

// ended also covers the moment between a deadline, which fails requests, and the context's timer.
func ended(ctx context.Context) bool {
	deadline, has := ctx.Deadline()
	return ctx.Err() != nil || has && !time.Now().Before(deadline)
}

// lasting reports whether waiting cannot remove an error.
func lasting(err error) bool {
	code, refused := errors.AsType[*kerr.Error](err)
	return refused && !code.Retriable || errors.Is(err, kgo.ErrClientClosed)
}
