package topiclog

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"sluice/internal/clock"
	"sluice/internal/retry"
	"sluice/protocol/record"
)

// maxSkipWarnings limits the log lines of one round about records that the Editor cannot use.
const maxSkipWarnings = 10

// backoff paces the attempts while the log has no leader.
var backoff = retry.Policy{First: 2 * time.Millisecond, Max: 200 * time.Millisecond}

var (
	errClosed  = errors.New("the broker is stopping")
	errLoading = errors.New("it is still loading, or its leader does not respond")
)

// An Editor builds the successor of a state, which it must leave unchanged.
type Editor[T any] interface {
	// Apply applies the next record, whose bytes it must not keep. After an error the record is skipped.
	Apply(record.Record) error
	// Done returns the new state. An Editor whose read has failed is dropped without this call.
	Done() *T
}

// A view is the state of the log up to head.End. It is immutable once published.
type view[T any] struct {
	state     *T
	head      Head
	lastEpoch record.LeaderEpoch // of the last batch read
	checked   time.Duration      // the system clock's Elapsed before head was requested
}

// A round is one attempt to catch up.
type round struct {
	done chan struct{}
	err  error // set before done is closed
}

// Follower is one node's access to the state in a Log. The zero T is the state of an empty log.
// It is an interface, so that only the callers of Follow compile the generic code behind it.
type Follower[T any] interface {
	// Close fails the waiting calls and all later ones.
	Close()
	// Cached returns the state as last read, and the time since then. It returns nil if there is none, or
	// if its topic has been deleted, as by a reset.
	Cached() (state *T, age time.Duration)
	// Refresh starts to catch up, and does not wait.
	Refresh()
	// Latest returns a state that includes every change acknowledged before the call, as far as the log's
	// leader knows. It retries until ctx ends.
	Latest(ctx context.Context) (*T, error)
	// Confirmed is Latest for a caller that must not miss a change. A leader that was paused or cut off
	// lacks its successor's changes, so Confirmed also waits for the other in-sync replicas.
	Confirmed(ctx context.Context) (*T, error)
	// Write makes a change. It retries until ctx ends, and returns a *Failure or the error of plan.
	Write(ctx context.Context, plan Plan[T]) error
}

// A driver implements Follower.
type driver[T any] struct {
	log    Log
	edit   func(*T) Editor[T]
	draft  func(*T) Editor[T] // nil if each write is committed alone
	nowMs  func() int64
	system clock.Clock // for retries and ages, which no test control should move
	logger *zap.Logger
	// compressesLarge is set for a Table. Other logs let max.message.bytes limit what a client can store.
	compressesLarge bool

	current atomic.Pointer[view[T]] // nil until the first round succeeds; only rounds replace it

	mu      sync.Mutex
	next    *round       // the round that has not begun, and that callers join; nil if no caller waits
	running bool         // a goroutine is in runRounds
	waiting []*change[T] // whose turn has not come, in the order of their arrival
	writing bool         // a goroutine is in runWrites
	rounds  sync.WaitGroup
	open    context.Context // ends with Close
	close   context.CancelFunc

	resume  time.Duration           // the Elapsed before which no write begins; it belongs to runWrites
	pending atomic.Pointer[attempt] // the write in progress, or nil
}

// Follow returns a Follower that has read nothing yet. nowMs supplies the timestamps of its records.
//
// draft is like edit, for a state that is never published, and that may have siblings. With it, the writes that
// wait are planned one on top of the other, and share one commit.
func Follow[T any](log Log, edit, draft func(*T) Editor[T], nowMs func() int64, logger *zap.Logger) Follower[T] {
	d := newDriver(log, edit, nowMs, logger)
	d.draft = draft
	return d
}

func newDriver[T any](log Log, edit func(*T) Editor[T], nowMs func() int64, logger *zap.Logger) *driver[T] {
	d := &driver[T]{log: log, edit: edit, nowMs: nowMs, system: clock.System()}
	d.logger = logger.With(zap.String("topic", log.Name()))
	d.open, d.close = context.WithCancel(context.Background())
	return d
}

func (d *driver[T]) Close() {
	d.mu.Lock()
	d.close() // under the lock, so that no round begins during the wait below
	d.mu.Unlock()
	d.rounds.Wait()
}

func (d *driver[T]) Cached() (state *T, age time.Duration) {
	v := d.current.Load()
	if v == nil || v.head.Topic != d.log.ID() {
		return nil, 0
	}
	return v.state, d.system.Elapsed() - v.checked
}

func (d *driver[T]) Refresh() { d.join() }

func (d *driver[T]) Latest(ctx context.Context) (*T, error) {
	v, err := d.sync(ctx)
	if err != nil {
		return nil, err
	}
	return v.state, nil
}

func (d *driver[T]) Confirmed(ctx context.Context) (*T, error) {
	cause := errLoading
	for range backoff.Loop(ctx) {
		v, err := d.sync(ctx)
		if err != nil {
			return nil, err
		}
		cause = d.log.Confirm(ctx, v.head)
		if cause == nil {
			return v.state, nil
		}
	}
	return nil, d.failure(Unreadable, cause)
}

func (d *driver[T]) sync(ctx context.Context) (*view[T], error) {
	cause := errLoading
	for range backoff.Loop(ctx) {
		r := d.join()
		select {
		case <-r.done:
		case <-ctx.Done():
			return nil, d.failure(Unreadable, cause)
		}
		if r.err == nil {
			return d.current.Load(), nil
		}
		cause = r.err
		if d.open.Err() != nil {
			break
		}
	}
	return nil, d.failure(Unreadable, cause)
}

func (d *driver[T]) failure(kind Kind, cause error) error {
	return &Failure{Kind: kind, Topic: d.log.Name(), Cause: cause}
}

// join returns a round that begins after the call. One in progress would not do: it may have asked for
// the head before the caller's last write.
func (d *driver[T]) join() *round {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.open.Err() != nil {
		failed := &round{done: make(chan struct{}), err: errClosed}
		close(failed.done)
		return failed
	}
	if d.next == nil {
		d.next = &round{done: make(chan struct{})}
	}
	if !d.running {
		d.running = true
		d.rounds.Go(d.runRounds)
	}
	return d.next
}

func (d *driver[T]) runRounds() {
	for r := d.takeRound(); r != nil; r = d.takeRound() {
		r.err = d.catchUp(d.open)
		close(r.done)
	}
}

func (d *driver[T]) takeRound() *round {
	d.mu.Lock()
	defer d.mu.Unlock()
	r := d.next
	d.next = nil
	d.running = r != nil
	return r
}

// catchUp publishes a view of the log's current head.
func (d *driver[T]) catchUp(ctx context.Context) error {
	checked := d.system.Elapsed()
	head, err := d.log.Head(ctx)
	if err != nil {
		return err
	}
	empty := &view[T]{state: new(T), head: Head{Topic: head.Topic}, lastEpoch: record.NoLeaderEpoch}
	from := d.current.Load()
	if from == nil || from.head.Topic != head.Topic || from.head.End > head.End {
		from = empty
	}
	next, err := d.follow(ctx, from, head)
	if from != empty && (errors.Is(err, errGap) || errors.Is(err, ErrDiverged)) {
		d.logger.Info("reading an internal topic again from the start", zap.NamedError("reason", err))
		next, err = d.follow(ctx, empty, head)
	}
	if err != nil {
		return err
	}
	next.checked = checked
	d.current.Store(next)
	return nil
}

// follow returns the view that continues from an older one to at least head.End.
func (d *driver[T]) follow(ctx context.Context, from *view[T], head Head) (*view[T], error) {
	if from.head == head || head.End == 0 {
		return &view[T]{state: from.state, head: head, lastEpoch: from.lastEpoch}, nil
	}
	editor, skipped := d.edit(from.state), 0
	r := replay{next: from.head.End, lastEpoch: from.lastEpoch, gapless: from.head.End > 0, apply: func(rec record.Record) {
		d.pending.Load().observe(rec.Headers)
		if err := editor.Apply(rec); err != nil && skipped < maxSkipWarnings {
			skipped++
			d.logger.Warn("skipped a record of an internal topic", zap.Int64("offset", rec.Offset), zap.Error(err))
		}
	}}
	if err := r.readTo(ctx, d.log, head); err != nil {
		return nil, err
	}
	head.End = r.next
	return &view[T]{state: editor.Done(), head: head, lastEpoch: r.lastEpoch}, nil
}
