package service

// Keyed work. A service with many items, such as partitions, lists those that are due in its step, and a
// Queue handles each in the background. One item that hangs or fails then delays no other, and the frame
// reports the service as failing for as long as an item is.
//
// Workers exist only while items wait. They block only in Work.Handle, so a simulator can drive them. A
// Queue's lock is never held during Handle, Then or Name.

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"go.uber.org/zap"

	"sluice/internal/clock"
	"sluice/internal/retry"
)

// Work describes what a Queue does with an item. All fields but Then are required.
type Work[K comparable] struct {
	// Name describes the work on an item for an operator, such as "upload of orders-0".
	Name func(K) string
	// Handle does a bounded part of the work, so that items take turns. Its calls for one item never overlap.
	// It returns soon after its context has ended, and the result then counts for nothing.
	Handle func(context.Context, K) (progress bool, err error)
	// Then follows a Handle that has made progress. It may call Set.
	Then func(K)

	// Workers limits the concurrent calls of Handle. It and Backoff may change at any time.
	Workers func() int
	Backoff func() retry.Policy

	Clock clock.Clock
	Go    func(func()) // runs a worker in the background, never on the caller's stack
	Log   *zap.Logger
}

// Queue handles items in the order of their arrival. It is safe for concurrent use.
type Queue[K comparable] struct {
	work Work[K]
	ctx  context.Context

	mu      sync.Mutex
	waiting []K
	items   map[K]*item // those that wait, are being handled, or have failed last
	workers int
}

type item struct {
	active  bool               // it waits or is being handled
	cancel  context.CancelFunc // set while it is being handled
	streak  *streak            // nil unless the last attempt has failed
	retryAt time.Duration      // on Work.Clock; Set ignores the item until then
}

// NewQueue returns an empty queue, which handles nothing once ctx has ended.
func NewQueue[K comparable](ctx context.Context, w Work[K]) *Queue[K] {
	return &Queue[K]{work: w, ctx: ctx, items: map[K]*item{}}
}

// Set says whether an item has work that is due. If so, it joins the queue, unless it is there already or
// pauses after a failure; the service must therefore repeat the call. If not, its failure is forgotten.
func (q *Queue[K]) Set(key K, due bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	it := q.items[key]
	switch {
	case it != nil && it.active:
	case !due:
		delete(q.items, key)
	case it == nil:
		q.items[key] = &item{}
		q.enqueueLocked(key)
	case q.work.Clock.Elapsed() >= it.retryAt:
		q.enqueueLocked(key)
	}
}

func (q *Queue[K]) enqueueLocked(key K) {
	q.items[key].active = true
	q.waiting = append(q.waiting, key)
	if q.workers < q.work.Workers() {
		q.workers++
		q.work.Go(q.run)
	}
}

// Remove forgets an item that the service no longer has, and cancels the work on it.
func (q *Queue[K]) Remove(key K) {
	q.mu.Lock()
	defer q.mu.Unlock()
	it := q.items[key]
	switch {
	case it == nil:
		return
	case it.cancel != nil: // it stays until Handle returns, or a second call could overlap
		it.cancel()
		return
	case it.active:
		q.waiting = slices.DeleteFunc(q.waiting, func(k K) bool { return k == key })
	}
	delete(q.items, key)
}

func (q *Queue[K]) run() {
	for {
		ctx, key, found := q.take()
		if !found {
			return
		}
		progress, err := q.work.Handle(ctx, key)
		wanted := q.finish(ctx, key, err)
		if wanted && progress && q.work.Then != nil {
			q.work.Then(key)
		}
	}
}

// take returns the next item, or counts the worker as ended.
func (q *Queue[K]) take() (ctx context.Context, key K, found bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.waiting) == 0 || q.ctx.Err() != nil {
		q.workers--
		return nil, key, false
	}
	key = q.waiting[0]
	q.waiting = q.waiting[1:]
	ctx, q.items[key].cancel = context.WithCancel(q.ctx)
	return ctx, key, true
}

// finish records the result of Handle, and reports whether the item was still wanted.
func (q *Queue[K]) finish(ctx context.Context, key K, err error) (wanted bool) {
	var name string
	if err != nil {
		name = q.work.Name(key)
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	it := q.items[key]
	wanted = ctx.Err() == nil
	it.cancel()
	if err == nil || !wanted {
		delete(q.items, key)
		return wanted
	}
	now := q.work.Clock.Elapsed()
	failed := it.streak.extend(err, now, q.work.Log.With(zap.String("item", name)))
	failed.item = name
	*it = item{streak: failed, retryAt: now + q.work.Backoff().Pause(failed.failures)}
	return true
}

// Active reports whether an item waits or is being handled.
func (q *Queue[K]) Active(key K) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	it := q.items[key]
	return it != nil && it.active
}

// Busy reports whether a worker runs.
func (q *Queue[K]) Busy() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.workers > 0
}

// Err returns the error of an item's last attempt, or nil.
func (q *Queue[K]) Err(key K) error {
	q.mu.Lock()
	defer q.mu.Unlock()
	if it := q.items[key]; it != nil && it.streak != nil {
		return it.streak.last
	}
	return nil
}

// ItemFailure describes an item whose last attempt has failed.
type ItemFailure struct {
	Err     error         // begins with Work.Name
	Failing time.Duration // since the first of its failures in a row
}

// Failures returns the failing items, in no defined order.
func (q *Queue[K]) Failures() (all []ItemFailure) {
	q.mu.Lock()
	defer q.mu.Unlock()
	now := q.work.Clock.Elapsed()
	for _, it := range q.items {
		if s := it.streak; s != nil {
			all = append(all, ItemFailure{Err: fmt.Errorf("%s: %w", s.item, s.last), Failing: now - s.since})
		}
	}
	return all
}
