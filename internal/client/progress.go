package client

import (
	"context"
	"errors"
	"sync/atomic"
	"time"
)

// WithProgressTimeout is context.WithTimeoutCause for work that grows with the cluster: each call of
// Progressed starts the timeout again.
func WithProgressTimeout(parent context.Context, timeout time.Duration, cause error) (context.Context, context.CancelFunc) {
	inner, cancel := context.WithCancelCause(parent)
	c := &progressContext{Context: inner, parent: parent, timeout: timeout, cause: cause, done: make(chan struct{})}
	c.deadline.Store(new(time.Now().Add(timeout)))
	c.timer = time.AfterFunc(timeout, func() { cancel(cause) })
	context.AfterFunc(inner, func() {
		c.timer.Stop()
		close(c.done)
	})
	return c, func() {
		cancel(nil)
		<-c.done
	}
}

// Progressed reports that one of a finite list of items is done. A loop that waits or retries must
// not call it, or it would never time out.
func Progressed(ctx context.Context) {
	if c, ok := ctx.Value(progressKey{}).(*progressContext); ok && c.Context.Err() == nil {
		c.deadline.Store(new(time.Now().Add(c.timeout)))
		c.timer.Reset(c.timeout)
		Progressed(c.parent)
	}
}

// WithHalfTheTime returns a context that ends halfway to the deadline, if there is one.
func WithHalfTheTime(ctx context.Context) (context.Context, context.CancelFunc) {
	if deadline, has := ctx.Deadline(); has {
		return context.WithTimeout(ctx, time.Until(deadline)/2)
	}
	return context.WithCancel(ctx)
}

type progressKey struct{}

type progressContext struct {
	context.Context // ends when timer fires
	parent          context.Context
	timeout         time.Duration
	cause           error
	timer           *time.Timer
	deadline        atomic.Pointer[time.Time] // when timer fires
	// done closes after the embedded context's channel. If it were the same one, package context
	// would give the derived contexts the embedded one's error, which is never DeadlineExceeded.
	done chan struct{}
}

// Deadline implements context.Context. Unlike that of other contexts, it can get later.
func (c *progressContext) Deadline() (time.Time, bool) {
	own := *c.deadline.Load()
	if inherited, has := c.parent.Deadline(); has && inherited.Before(own) {
		return inherited, true
	}
	return own, true
}

// Done implements context.Context.
func (c *progressContext) Done() <-chan struct{} { return c.done }

// Err implements context.Context.
func (c *progressContext) Err() error {
	err := c.Context.Err()
	if err == nil {
		return nil
	}
	<-c.done
	if errors.Is(context.Cause(c.Context), c.cause) {
		return context.DeadlineExceeded
	}
	return err
}

// Value implements context.Context.
func (c *progressContext) Value(key any) any {
	if key == (progressKey{}) {
		return c
	}
	return c.Context.Value(key)
}
