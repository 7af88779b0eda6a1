package topiclog

// The changes that wait for their turn.

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
)

// A change is one call of Write. Once it is no longer waiting, its fields belong to runWrites until it sends to done.
type change[T any] struct {
	ctx  context.Context
	plan Plan[T]
	done chan error

	planned *T // what records and err are from
	records []Record
	err     error
}

func (c *change[T]) planOn(state *T) {
	if state == c.planned {
		return
	}
	defer func() { // in runWrites, it would end the process instead of one request
		if cause := recover(); cause != nil {
			c.records, c.err = nil, fmt.Errorf("internal error: %v", cause)
		}
	}()
	c.planned = state
	c.records, c.err = c.plan(state)
	if c.err != nil {
		c.records = nil
	}
}

type queuedKey struct{}

// WhenQueued returns a context with which Write calls queued once no later change can overtake this one. A client
// can then send its next change without waiting for the commit.
func WhenQueued(ctx context.Context, queued func()) context.Context {
	return context.WithValue(ctx, queuedKey{}, queued)
}

func (d *driver[T]) Write(ctx context.Context, plan Plan[T]) error {
	// Many changes have been made before, or are refused. They need not wait for a turn.
	v, err := d.sync(ctx)
	if err != nil {
		return err
	}
	c := &change[T]{ctx: ctx, plan: plan, done: make(chan error, 1)}
	c.planOn(v.state)
	if len(c.records) == 0 {
		return c.err
	}
	if !d.enqueue(c) {
		return d.failure(Unwritable, errClosed)
	}
	if queued, set := ctx.Value(queuedKey{}).(func()); set {
		queued()
	}
	select {
	case err := <-c.done:
		return err
	case <-ctx.Done():
	}
	if d.withdraw(c) {
		return d.failure(Unwritable, errors.New("other writes are waiting"))
	}
	return <-c.done
}

func (d *driver[T]) enqueue(c *change[T]) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.open.Err() != nil {
		return false
	}
	d.waiting = append(d.waiting, c)
	if !d.writing {
		d.writing = true
		go d.runWrites()
	}
	return true
}

// withdraw reports whether a change was still waiting.
func (d *driver[T]) withdraw(c *change[T]) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	i := slices.Index(d.waiting, c)
	if i >= 0 {
		d.waiting = slices.Delete(d.waiting, i, i+1)
	}
	return i >= 0
}

func (d *driver[T]) runWrites() {
	for changes := d.takeChanges(); len(changes) > 0; changes = d.takeChanges() {
		for len(changes) > 0 {
			changes = d.commit(changes)
		}
	}
}

func (d *driver[T]) takeChanges() []*change[T] {
	d.mu.Lock()
	defer d.mu.Unlock()
	count := len(d.waiting)
	if d.draft == nil {
		count = min(count, 1)
	}
	taken := slices.Clone(d.waiting[:count])
	d.waiting = slices.Delete(d.waiting, 0, count)
	d.writing = count > 0
	return taken
}

// whileAnyWaits returns a context that ends with the last of the changes', so that a client that hangs up fails
// no other.
func whileAnyWaits[T any](changes []*change[T]) (context.Context, context.CancelFunc) {
	if len(changes) == 1 {
		return context.WithCancel(changes[0].ctx)
	}
	ctx, cancel := context.WithCancel(context.Background())
	var ended atomic.Int64
	var stops []func() bool
	for _, c := range changes {
		stops = append(stops, context.AfterFunc(c.ctx, func() {
			if ended.Add(1) == int64(len(changes)) {
				cancel()
			}
		}))
	}
	return ctx, func() {
		for _, stop := range stops {
			stop()
		}
		cancel()
	}
}
