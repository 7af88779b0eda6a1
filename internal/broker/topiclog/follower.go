package topiclog

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"sluice/internal/base/clock"
	"sluice/internal/base/retry"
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
type Follower[T any] struct {
	log    Log
	edit   func(*T) Editor[T]
	nowMs  func() int64
	system clock.Clock // for retries and ages, which no test control should move
	logger *zap.Logger
	// compressesLarge is set for a Table. Other logs let max.message.bytes limit what a client can store.
	compressesLarge bool

	current atomic.Pointer[view[T]] // nil until the first round succeeds; only rounds replace it

	mu      sync.Mutex
	next    *round // the round that has not begun, and that callers join; nil if no caller waits
	running bool   // a goroutine is in runRounds
	rounds  sync.WaitGroup
	open    context.Context // ends with Close
	close   context.CancelFunc

	writing chan struct{}           // holds a token during a write
	resume  time.Duration           // the Elapsed before which no write begins; the token guards it
	pending atomic.Pointer[attempt] // the write that holds the token, or nil
}

// Follow returns a Follower that has read nothing yet. nowMs supplies the timestamps of its records.
func Follow[T any](log Log, edit func(*T) Editor[T], nowMs func() int64, logger *zap.Logger) *Follower[T] {
	f := &Follower[T]{log: log, edit: edit, nowMs: nowMs, system: clock.System(), writing: make(chan struct{}, 1)}
	f.logger = logger.With(zap.String("topic", log.Name()))
	f.open, f.close = context.WithCancel(context.Background())
	return f
}

// Close fails the waiting calls and all later ones.
func (f *Follower[T]) Close() {
	f.mu.Lock()
	f.close() // under the lock, so that no round begins during the wait below
	f.mu.Unlock()
	f.rounds.Wait()
}

// Cached returns the state as last read, and the time since then. It returns nil if there is none, or
// if its topic has been deleted, as by a reset.
func (f *Follower[T]) Cached() (state *T, age time.Duration) {
	v := f.current.Load()
	if v == nil || v.head.Topic != f.log.ID() {
		return nil, 0
	}
	return v.state, f.system.Elapsed() - v.checked
}

// Refresh starts to catch up, and does not wait.
func (f *Follower[T]) Refresh() { f.join() }

// Latest returns a state that includes every change acknowledged before the call, as far as the log's
// leader knows. It retries until ctx ends.
func (f *Follower[T]) Latest(ctx context.Context) (*T, error) {
	v, err := f.sync(ctx)
	if err != nil {
		return nil, err
	}
	return v.state, nil
}

// Confirmed is Latest for a caller that must not miss a change. A leader that was paused or cut off
// lacks its successor's changes, so Confirmed also waits for the other in-sync replicas.
func (f *Follower[T]) Confirmed(ctx context.Context) (*T, error) {
	cause := errLoading
	for range backoff.Loop(ctx) {
		v, err := f.sync(ctx)
		if err != nil {
			return nil, err
		}
		cause = f.log.Confirm(ctx, v.head)
		if cause == nil {
			return v.state, nil
		}
	}
	return nil, f.failure(Unreadable, cause)
}

func (f *Follower[T]) sync(ctx context.Context) (*view[T], error) {
	cause := errLoading
	for range backoff.Loop(ctx) {
		r := f.join()
		select {
		case <-r.done:
		case <-ctx.Done():
			return nil, f.failure(Unreadable, cause)
		}
		if r.err == nil {
			return f.current.Load(), nil
		}
		cause = r.err
		if f.open.Err() != nil {
			break
		}
	}
	return nil, f.failure(Unreadable, cause)
}

func (f *Follower[T]) failure(kind Kind, cause error) error {
	return &Failure{Kind: kind, Topic: f.log.Name(), Cause: cause}
}

// join returns a round that begins after the call. One in progress would not do: it may have asked for
// the head before the caller's last write.
func (f *Follower[T]) join() *round {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.open.Err() != nil {
		failed := &round{done: make(chan struct{}), err: errClosed}
		close(failed.done)
		return failed
	}
	if f.next == nil {
		f.next = &round{done: make(chan struct{})}
	}
	if !f.running {
		f.running = true
		f.rounds.Go(f.runRounds)
	}
	return f.next
}

func (f *Follower[T]) runRounds() {
	for r := f.takeRound(); r != nil; r = f.takeRound() {
		r.err = f.catchUp(f.open)
		close(r.done)
	}
}

func (f *Follower[T]) takeRound() *round {
	f.mu.Lock()
	defer f.mu.Unlock()
	r := f.next
	f.next = nil
	f.running = r != nil
	return r
}

// catchUp publishes a view of the log's current head.
func (f *Follower[T]) catchUp(ctx context.Context) error {
	checked := f.system.Elapsed()
	head, err := f.log.Head(ctx)
	if err != nil {
		return err
	}
	empty := &view[T]{state: new(T), head: Head{Topic: head.Topic}, lastEpoch: record.NoLeaderEpoch}
	from := f.current.Load()
	if from == nil || from.head.Topic != head.Topic || from.head.End > head.End {
		from = empty
	}
	next, err := f.follow(ctx, from, head)
	if from != empty && (errors.Is(err, errGap) || errors.Is(err, ErrDiverged)) {
		f.logger.Info("reading an internal topic again from the start", zap.NamedError("reason", err))
		next, err = f.follow(ctx, empty, head)
	}
	if err != nil {
		return err
	}
	next.checked = checked
	f.current.Store(next)
	return nil
}

// follow returns the view that continues from an older one to at least head.End.
func (f *Follower[T]) follow(ctx context.Context, from *view[T], head Head) (*view[T], error) {
	if from.head == head || head.End == 0 {
		return &view[T]{state: from.state, head: head, lastEpoch: from.lastEpoch}, nil
	}
	editor, skipped := f.edit(from.state), 0
	r := replay{next: from.head.End, lastEpoch: from.lastEpoch, gapless: from.head.End > 0, apply: func(rec record.Record) {
		f.pending.Load().observe(rec.Headers)
		if err := editor.Apply(rec); err != nil && skipped < maxSkipWarnings {
			skipped++
			f.logger.Warn("skipped a record of an internal topic", zap.Int64("offset", rec.Offset), zap.Error(err))
		}
	}}
	if err := r.readTo(ctx, f.log, head); err != nil {
		return nil, err
	}
	head.End = r.next
	return &view[T]{state: editor.Done(), head: head, lastEpoch: r.lastEpoch}, nil
}
