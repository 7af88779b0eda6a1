package topiclog

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"strings"
	"time"

	"go.uber.org/zap"

	"sluice/protocol/record"
)

// Table is the last value of each key in a compacted topic. Services share one, each through a Section
// of its own. It suits a few thousand small values: a node that reads one holds them all, and the
// cluster commits one update at a time.
type Table struct {
	topic    string
	follower Follower[entries]
}

// entries has no nil value.
type entries map[string][]byte

func (e entries) Apply(r record.Record) error {
	if r.Value == nil {
		delete(e, string(r.Key))
	} else {
		e[string(r.Key)] = bytes.Clone(r.Value)
	}
	return nil
}

func (e entries) Done() *entries { return &e }

// NewTable returns a Table that has read nothing yet.
func NewTable(log Log, nowMs func() int64, logger *zap.Logger) *Table {
	edit := func(from *entries) Editor[entries] {
		next := make(entries, len(*from))
		maps.Copy(next, *from)
		return next
	}
	follower := newDriver(log, edit, nowMs, logger)
	follower.compressesLarge = true
	return &Table{topic: log.Name(), follower: follower}
}

// Close fails the waiting calls and all later ones.
func (t *Table) Close() { t.follower.Close() }

// Section is the part of a Table whose keys begin with a prefix, which no other section's may begin
// with. Values are stored as JSON, so the fields of V may be added to but not changed.
//
// Each call sees every update that any node acknowledged before it, for which every in-sync replica
// must confirm the leader. It retries until its context ends or Patience has passed. Its values
// are the caller's own, and nil stands for a missing key.
type Section[V any] struct {
	Table    *Table
	Prefix   string
	Patience time.Duration
}

// Get returns a key's value.
func (s Section[V]) Get(ctx context.Context, key string) (*V, error) {
	ctx, cancel := context.WithTimeout(ctx, s.Patience)
	defer cancel()
	all, err := s.Table.follower.Confirmed(ctx)
	if err != nil {
		return nil, err
	}
	return s.decode(all, key)
}

// All returns the values by key. If some cannot be decoded, it returns the others with an error.
func (s Section[V]) All(ctx context.Context) (map[string]*V, error) {
	ctx, cancel := context.WithTimeout(ctx, s.Patience)
	defer cancel()
	all, err := s.Table.follower.Confirmed(ctx)
	if err != nil {
		return nil, err
	}
	values := map[string]*V{}
	for stored := range *all {
		key, own := strings.CutPrefix(stored, s.Prefix)
		if !own {
			continue
		}
		if value, invalid := s.decode(all, key); invalid != nil {
			err = errors.Join(err, invalid)
		} else {
			values[key] = value
		}
	}
	return values, err
}

// Update replaces a key's value with the result of change, atomically. change runs again whenever
// another update has come first, and only its last result counts. An equal value is not written.
func (s Section[V]) Update(ctx context.Context, key string, change func(old *V) (*V, error)) error {
	ctx, cancel := context.WithTimeout(ctx, s.Patience)
	defer cancel()
	// A replaced leader cannot commit a write, but its old value could make change refuse or do nothing.
	if _, err := s.Table.follower.Confirmed(ctx); err != nil {
		return err
	}
	return s.Table.follower.Write(ctx, func(all *entries) ([]Record, error) {
		value, err := s.decode(all, key)
		if err == nil {
			value, err = change(value)
		}
		var encoded []byte
		if err == nil && value != nil {
			encoded, err = json.Marshal(value)
		}
		if err != nil || bytes.Equal(encoded, (*all)[s.Prefix+key]) {
			return nil, err
		}
		return []Record{{Key: []byte(s.Prefix + key), Value: encoded}}, nil
	})
}

func (s Section[V]) decode(all *entries, key string) (*V, error) {
	encoded, exists := (*all)[s.Prefix+key]
	if !exists {
		return nil, nil
	}
	value := new(V)
	if err := json.Unmarshal(encoded, value); err != nil {
		return nil, &Failure{Kind: Unreadable, Topic: s.Table.topic, Cause: fmt.Errorf("the value of %q: %w", s.Prefix+key, err)}
	}
	return value, nil
}
