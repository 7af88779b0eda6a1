// Package store keeps a node's copy of the schema catalog, and writes changes to the log of _schemas
// (docs/develop/decisions/0017-schemas-are-written-by-compare-and-append.md). Package topiclog does the
// work. This one adds the registry's errors, and the checks that keep its IDs unique.
//
// Concurrency: a Store is safe for concurrent use.
package store

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"go.uber.org/zap"

	"sluice/addon/registry/catalog"
	"sluice/broker/peer/topiclog"
	"sluice/internal/memory"
	"sluice/protocol/ext/owntopic"
	"sluice/protocol/record"
)

// Topic holds the schemas, in its first partition.
const Topic = owntopic.Schemas

// Store is one node's access to the catalog.
type Store struct {
	topiclog.Follower[catalog.Catalog]
	memory *memory.Pool // constant; charged for the latest catalog; may be nil
}

// New returns a Store that has read nothing yet.
func New(log topiclog.Log, pool *memory.Pool, nowMs func() int64, logger *zap.Logger) *Store {
	edit := func(c *catalog.Catalog) topiclog.Editor[catalog.Catalog] { return editor{c.Edit(), pool} }
	draft := func(c *catalog.Catalog) topiclog.Editor[catalog.Catalog] { return editor{Editor: c.Draft()} }
	return &Store{topiclog.Follow(log, edit, draft, nowMs, logger), pool}
}

type editor struct {
	catalog.Editor
	memory *memory.Pool
}

func (e editor) Done() *catalog.Catalog {
	c := e.Editor.Done()
	e.memory.Set(c.Bytes())
	return c
}

func (e editor) Apply(r record.Record) error {
	return e.Editor.Apply(catalog.Record{Key: r.Key, Value: r.Value}, r.TimestampMs)
}

// Latest is the Follower's, with a *catalog.Error.
func (s *Store) Latest(ctx context.Context) (*catalog.Catalog, error) {
	c, err := s.Follower.Latest(ctx)
	return c, worded(err)
}

// Confirmed is the Follower's, with a *catalog.Error.
func (s *Store) Confirmed(ctx context.Context) (*catalog.Catalog, error) {
	c, err := s.Follower.Confirmed(ctx)
	return c, worded(err)
}

// A Plan returns the records that make a change to a catalog, or none if it needs none. It may run
// several times. The write is that of its last run.
type Plan func(*catalog.Catalog) ([]catalog.Record, error)

// Write is the Follower's, with a *catalog.Error. Only after catalog.TimedOut is it unknown whether the
// change was made.
func (s *Store) Write(ctx context.Context, plan Plan) error {
	return worded(s.Follower.Write(ctx, func(c *catalog.Catalog) ([]topiclog.Record, error) {
		planned, err := plan(c.Within(s.memory.Limit()))
		records := make([]topiclog.Record, len(planned))
		for i, r := range planned {
			records[i] = topiclog.Record(r)
		}
		return records, err
	}))
}

// worded gives a failure of the log its code in the registry's API.
func worded(err error) error {
	failure, failed := errors.AsType[*topiclog.Failure](err)
	refusal, refused := errors.AsType[*catalog.Error](err)
	switch {
	case !failed:
		return err
	case failure.Kind == topiclog.InDoubt:
		return catalog.Errorf(catalog.TimedOut, "%v", failure)
	case refused:
		return refusal
	case errors.Is(err, kerr.MessageTooLarge):
		return catalog.Errorf(catalog.TooLarge, "%v", failure.Cause)
	}
	return catalog.Errorf(catalog.StoreFailed, "%v", failure)
}
