// Package progress has timeouts that count silence. With a limit on a whole transfer, a slow link would
// never complete one, and would carry the same first bytes for ever.
//
// Work that has a context takes WithTimeout, and whoever moves its bytes reads them through Reader. A library
// that sets deadlines on its connections gets them from Conn.
package progress

import (
	"context"
	"errors"
	"sync/atomic"
	"time"
)

// WithTimeout is context.WithTimeout, but each call of Made starts the timeout again.
func WithTimeout(parent context.Context, timeout time.Duration) (context.Context, context.CancelFunc) {
	return WithTimeoutCause(parent, timeout, context.DeadlineExceeded)
}

// WithTimeoutCause is WithTimeout with the error that context.Cause returns after the timeout.
func WithTimeoutCause(parent context.Context, timeout time.Duration, cause error) (context.Context, context.CancelFunc) {
	inner, cancel := context.WithCancelCause(parent)
	c := &timeoutContext{Context: inner, parent: parent, timeout: timeout, cause: cause, done: make(chan struct{})}
	c.deadline.Store(new(time.Now().Add(timeout)))
	c.timer = time.AfterFunc(timeout, func() { cancel(cause) })
	end := func() {
		c.timer.Stop()
		close(c.done)
	}
	stop := context.AfterFunc(inner, end)
	return c, func() {
		stopped := stop() // which saves each of a follower's fetches a goroutine
		cancel(nil)
		if stopped {
			end()
		}
		<-c.done
	}
}

// A listener is a context's value for listenerKey.
type listener interface{ made() }

type listenerKey struct{}

// Made reports that a part of a finite job is done. A loop that waits or retries must not call it, or it
// would never time out.
func Made(ctx context.Context) {
	if l, ok := ctx.Value(listenerKey{}).(listener); ok {
		l.made()
	}
}

// Notify returns a context for which Made also calls f. It is for a timeout that is not a context's.
func Notify(parent context.Context, f func()) context.Context {
	return context.WithValue(parent, listenerKey{}, notification{parent, f})
}

type notification struct {
	parent context.Context
	f      func()
}

func (n notification) made() {
	n.f()
	Made(n.parent)
}

type timeoutContext struct {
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

func (c *timeoutContext) made() {
	if c.Context.Err() == nil {
		c.deadline.Store(new(time.Now().Add(c.timeout)))
		c.timer.Reset(c.timeout)
		Made(c.parent)
	}
}

// Deadline implements context.Context. Unlike that of other contexts, it can get later.
func (c *timeoutContext) Deadline() (time.Time, bool) {
	own := *c.deadline.Load()
	if inherited, has := c.parent.Deadline(); has && inherited.Before(own) {
		return inherited, true
	}
	return own, true
}

// Done implements context.Context.
func (c *timeoutContext) Done() <-chan struct{} { return c.done }

// Err implements context.Context.
func (c *timeoutContext) Err() error {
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
func (c *timeoutContext) Value(key any) any {
	if key == (listenerKey{}) {
		return c
	}
	return c.Context.Value(key)
}

// AfterFunc lets package context follow c without a goroutine.
func (c *timeoutContext) AfterFunc(f func()) (stop func() bool) {
	return context.AfterFunc(c.Context, f)
}
