// Package topiclog keeps state in one partition of an internal topic, which any node reads and writes
// (docs/develop/decisions/0017-schemas-are-written-by-compare-and-append.md). A Follower replays the
// records into a type of its user's. A Table is a Follower of keys and values.
//
// The log is the only truth, and no node owns the state. A read first catches up with the log's
// committed end. A write plans its records on that state, and the partition's leader appends them only
// if the log still ends there; otherwise the writer catches up and plans again. Every change thus sees
// all earlier ones, whichever node made them. The first write creates the topic.
//
// Concurrency: a Follower is safe for concurrent use. One goroutine catches up for all who wait, and
// exists only while somebody does, so an unused Follower costs nothing. Writes take effect in
// the order of their arrival.
package topiclog

import (
	"context"
	"errors"
	"fmt"

	"sluice/protocol/record"
	"sluice/protocol/uuid"
)

// Record is a record of the log. A nil Value is a tombstone.
type Record struct{ Key, Value []byte }

// Head is the committed end of the log, as its leader reported it.
type Head struct {
	Topic  uuid.UUID // zero if the topic does not exist
	Leader int32
	Epoch  record.LeaderEpoch
	End    int64 // exclusive
}

// Log is the partition that holds the state. Each call ends within a few seconds.
type Log interface {
	// Name returns the topic's name.
	Name() string
	// ID returns the topic's ID according to this node's metadata, or zero. It does not wait.
	ID() uuid.UUID
	// Head returns an end that includes every write acknowledged before the call, unless the leader has
	// been replaced and does not know it yet.
	Head(ctx context.Context) (Head, error)
	// Confirm fails unless the leader that reported a head has had no successor before the call.
	Confirm(ctx context.Context, head Head) error
	// Read returns committed batches from an offset on; the last may be cut off. lastEpoch is that of
	// the batch before the offset. Read returns ErrDiverged if the log does not continue from there.
	// Offset 0 stands for the log start offset.
	Read(ctx context.Context, head Head, offset int64, lastEpoch record.LeaderEpoch) ([]byte, error)
	// Prepare precedes a write, which its error fails. It creates the topic if necessary.
	Prepare(ctx context.Context) error
	// Append appends a batch if the log ends at head, and waits for its commit. contended reports that
	// the leader has refused another writer since the last append. After ErrConflict or a Refusal the
	// batch is not in the log. After any other error it may be.
	Append(ctx context.Context, head Head, batch record.Batch) (contended bool, err error)
}

// The errors of a Log.
var (
	ErrDiverged = errors.New("the log has been truncated")
	ErrConflict = errors.New("another write came first")
)

// Refusal is the error of an append that is not worth repeating.
type Refusal struct{ Reason error }

func (r Refusal) Error() string { return r.Reason.Error() }

func (r Refusal) Unwrap() error { return r.Reason }

// Kind says what has failed.
type Kind int

// The kinds. Only after InDoubt may a write have taken effect.
const (
	Unreadable Kind = iota
	Unwritable
	InDoubt
)

var failureFormats = [...]string{
	Unreadable: "Cannot read the topic %s: %v",
	Unwritable: "Cannot write to the topic %s: %v",
	InDoubt:    "The write to the topic %s timed out, and may still take effect: %v",
}

// Failure is every error of a Follower, except those of its user's plan.
type Failure struct {
	Kind  Kind
	Topic string
	Cause error
}

func (f *Failure) Error() string { return fmt.Sprintf(failureFormats[f.Kind], f.Topic, f.Cause) }

func (f *Failure) Unwrap() error { return f.Cause }
