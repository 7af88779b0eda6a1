// Package store keeps a node's copy of the schema catalog, and writes changes to the log of _schemas
// (docs/develop/decisions/0017-schemas-are-written-by-compare-and-append.md).
//
// The log is the only truth, and no node is the registry's leader. A read first catches up with the
// log's committed end. A write plans its records on that catalog, and the partition's leader appends
// them only if the log still ends there; otherwise the writer catches up and plans again. Every change
// thus sees all earlier ones, whichever node made them.
//
// Concurrency: a Store is safe for concurrent use. One goroutine catches up for all who wait, and
// exists only while somebody does, so an unused Store costs nothing. Writes take turns.
package store

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"sluice/broker/internal/registry/catalog"
	"sluice/internal/clock"
	"sluice/protocol/record"
	"sluice/protocol/uuid"
)

// Delays between attempts while the log has no leader.
const (
	minBackoff = 2 * time.Millisecond
	maxBackoff = 200 * time.Millisecond
)

// Head is the committed end of the log, as its leader reported it.
type Head struct {
	Topic  uuid.UUID // zero if the topic does not exist
	Leader int32
	Epoch  record.LeaderEpoch
	End    int64 // exclusive
}

// Log is the partition that holds the schemas. Each call ends within a few seconds.
type Log interface {
	// Topic returns the topic's ID according to this node's metadata, or zero. It does not wait.
	Topic() uuid.UUID
	// Head returns an end that includes every write acknowledged before the call.
	Head(ctx context.Context) (Head, error)
	// Read returns committed batches from an offset on; the last may be cut off. lastEpoch is that of
	// the batch before the offset. Read returns ErrDiverged if the log does not continue from there.
	// Offset 0 stands for the log start offset.
	Read(ctx context.Context, head Head, offset int64, lastEpoch record.LeaderEpoch) ([]byte, error)
	// Prepare creates the topic if necessary. It returns a *catalog.Error if writing is unsafe.
	Prepare(ctx context.Context) error
	// Append appends a batch if the log ends at head, and waits for its commit. contended reports that
	// the leader has refused another writer since the last append. After ErrConflict or a
	// *catalog.Error the batch is not in the log. After any other error it may be.
	Append(ctx context.Context, head Head, batch record.Batch) (contended bool, err error)
}

// The errors of a Log.
var (
	ErrDiverged = errors.New("the log has been truncated")
	ErrConflict = errors.New("another write came first")
)

var errClosed = errors.New("the broker is stopping")

// A view is the catalog of the log up to head.End. It is immutable once published.
type view struct {
	catalog   *catalog.Catalog
	head      Head
	lastEpoch record.LeaderEpoch // of the last batch read
	checked   time.Duration      // the system clock's Elapsed before head was requested
}

// A round is one attempt to catch up.
type round struct {
	done chan struct{}
	err  error // set before done is closed
}

// Store is one node's access to the catalog.
type Store struct {
	log    Log
	nowMs  func() int64
	system clock.Clock // for retries and ages, which no test control should move
	logger *zap.Logger

	current atomic.Pointer[view] // nil until the first round succeeds; only rounds replace it

	mu      sync.Mutex
	next    *round // the round that has not begun, and that callers join; nil if nobody waits
	running bool   // a goroutine is in runRounds
	rounds  sync.WaitGroup
	open    context.Context // ends with Close
	close   context.CancelFunc

	writing chan struct{}           // holds a token during a write
	resume  time.Duration           // the Elapsed before which no write begins; the token guards it
	pending atomic.Pointer[attempt] // the write that holds the token, or nil
}

// New returns a Store that has read nothing yet.
func New(log Log, nowMs func() int64, logger *zap.Logger) *Store {
	s := &Store{log: log, nowMs: nowMs, system: clock.System(), logger: logger, writing: make(chan struct{}, 1)}
	s.open, s.close = context.WithCancel(context.Background())
	return s
}

// Close fails the waiting calls and all later ones.
func (s *Store) Close() {
	s.mu.Lock()
	s.close() // under the lock, so that no round begins during the wait below
	s.mu.Unlock()
	s.rounds.Wait()
}

// Cached returns the catalog as last read, and the time since then. It returns nil if there is none,
// or if its topic has been deleted, as by a reset.
func (s *Store) Cached() (c *catalog.Catalog, age time.Duration) {
	v := s.current.Load()
	if v == nil || v.head.Topic != s.log.Topic() {
		return nil, 0
	}
	return v.catalog, s.system.Elapsed() - v.checked
}

// Refresh starts to catch up, and does not wait.
func (s *Store) Refresh() { s.join() }

// Latest returns a catalog that includes every change acknowledged before the call. It retries until
// ctx ends.
func (s *Store) Latest(ctx context.Context) (*catalog.Catalog, error) {
	v, err := s.sync(ctx)
	if err != nil {
		return nil, err
	}
	return v.catalog, nil
}

func (s *Store) sync(ctx context.Context) (*view, error) {
	cause := errors.New("the schemas are still loading, or their leader does not respond")
	for backoff := minBackoff; ; backoff = min(2*backoff, maxBackoff) {
		r := s.join()
		select {
		case <-r.done:
		case <-ctx.Done():
			return nil, unreadable(cause)
		}
		if r.err == nil {
			return s.current.Load(), nil
		}
		cause = r.err
		if s.open.Err() != nil || clock.Sleep(ctx, s.system, backoff) != nil {
			return nil, unreadable(cause)
		}
	}
}

func unreadable(cause error) error {
	return catalog.Errorf(catalog.StoreFailed, "Cannot read the topic %s: %v", Topic, cause)
}

// join returns a round that begins after the call. One in progress would not do: it may have asked for
// the head before the caller's last write.
func (s *Store) join() *round {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.open.Err() != nil {
		failed := &round{done: make(chan struct{}), err: errClosed}
		close(failed.done)
		return failed
	}
	if s.next == nil {
		s.next = &round{done: make(chan struct{})}
	}
	if !s.running {
		s.running = true
		s.rounds.Go(s.runRounds)
	}
	return s.next
}

func (s *Store) runRounds() {
	for r := s.takeRound(); r != nil; r = s.takeRound() {
		r.err = s.catchUp(s.open)
		close(r.done)
	}
}

func (s *Store) takeRound() *round {
	s.mu.Lock()
	defer s.mu.Unlock()
	r := s.next
	s.next = nil
	s.running = r != nil
	return r
}
