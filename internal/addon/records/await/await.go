// Package await waits until a group has caught up, a queue is empty or a topic has records, for
// `sluice wait` and for tests that embed a broker. The group, queue or topic need not exist yet.
//
// A wait changes nothing. It outlasts a failure that may pass, such as an election, and ends at once
// at any other, such as a missing permission. If its context ends first, the error is an *Unmet.
// The package keeps no state between calls.
package await

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/internal/addon/queue"
	"sluice/internal/base/retry"
	"sluice/internal/base/units"
)

var pauses = retry.Policy{First: 10 * time.Millisecond, Max: 200 * time.Millisecond}

// Unmet is the error of a wait whose context has ended.
type Unmet struct {
	Seen  error // what the wait last saw instead
	Cause error // of the context
}

func (u *Unmet) Error() string   { return u.Seen.Error() }
func (u *Unmet) Unwrap() []error { return []error{u.Seen, u.Cause} }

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
		}
	}
	return &Unmet{seen, context.Cause(ctx)}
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

// Queue waits until a queue has no unfinished record. Dead letters do not count.
func Queue(ctx context.Context, cl *kgo.Client, name string) error {
	queues := queue.NewClient(cl)
	return poll(ctx, func() error {
		d, err := queues.Describe(ctx, name)
		if err != nil {
			return err
		}
		if len(d.Partitions) == 0 {
			return fmt.Errorf("queue %s has no topic that the user may describe", name)
		}
		for _, p := range d.Partitions {
			if p.Problem != "" {
				return fmt.Errorf("queue %s cannot be counted: %s", name, p.Problem)
			}
		}
		if d.Total() == 0 {
			return nil
		}
		return fmt.Errorf("queue %s has %s (%s) and %s", name, units.Count(d.Total(), "record"), states(d.Counts), units.Count(d.Consumers, "consumer"))
	})
}

func states(c queue.Counts) string {
	var parts []string
	add := func(n int64, state string) {
		if n > 0 {
			parts = append(parts, fmt.Sprint(n, " ", state))
		}
	}
	add(c.Ready+c.Unscanned, "waiting")
	add(c.InFlight, "in flight")
	add(c.Delayed, "delayed")
	add(c.Blocked, "behind the same key")
	add(c.Dying, "becoming dead letters")
	add(c.Uncommitted, "behind an open transaction")
	return strings.Join(parts, ", ")
}
