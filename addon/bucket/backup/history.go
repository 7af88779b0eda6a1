package backup

// Histories. A cluster that takes a store over with other records than its last writer had, as after the
// return to a cold backup, may upload other records at the same offsets and even in the same leader epoch.
// It therefore first stores a fork, which divides the segments that the store has at that moment. Terms and
// states name the newest fork that precedes them, and a restore takes only the segments of one history.

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"sluice/addon/bucket/layout"
	"sluice/addon/bucket/objstore"
	"sluice/internal/assert"
	"sluice/protocol/uuid"
)

// Fork is the start of a history.
type Fork struct {
	Previous string `json:"previous,omitempty"` // the key of the fork before it
	// Own and Other list the segments that the history does and does not continue.
	Own   []uuid.UUID `json:"own"`
	Other []uuid.UUID `json:"other"`
}

// PutFork stores a fork. It takes effect once a term names its key.
func PutFork(ctx context.Context, store objstore.Store, generation uuid.UUID, nowMs int64, f Fork) (key string, err error) {
	key = keyOf(generation, nowMs, forkSuffix)
	return key, put(ctx, store, key, f)
}

// history tells which segments a history has. The zero value has all.
type history struct {
	// divided says for each segment that the store had at the history's start whether it belongs to it.
	divided map[uuid.UUID]bool
	// atEnd holds the segments that the store had when the next history began; nil if none has.
	atEnd map[uuid.UUID]bool
}

func (h history) has(segment uuid.UUID) bool {
	if own, listed := h.divided[segment]; listed {
		return own
	}
	return !h.endedBefore(segment)
}

func (h history) endedBefore(segment uuid.UUID) bool {
	_, listed := h.atEnd[segment]
	return h.atEnd != nil && !listed
}

func (f *Fork) division() map[uuid.UUID]bool {
	all := map[uuid.UUID]bool{}
	for _, id := range f.Other {
		all[id] = false
	}
	for _, id := range f.Own {
		all[id] = true
	}
	return all
}

// readHistory returns the history that begins at a fork. It follows the forks back from the newest, because
// the store may have others that never took effect.
func readHistory(ctx context.Context, store objstore.Store, key, newest string) (h history, _ error) {
	if key != "" {
		var first Fork
		if err := get(ctx, store, key, &first); err != nil {
			return h, err
		}
		h.divided = first.division()
	}
	for seen := map[string]bool{}; newest != key && newest != "" && !seen[newest]; {
		seen[newest] = true
		var f Fork
		if err := get(ctx, store, newest, &f); err != nil {
			return h, err
		}
		if f.Previous == key {
			h.atEnd = f.division()
		}
		newest = f.Previous
	}
	return h, nil
}

// Inventory lists the segments of which a store has an object, by ID.
type Inventory map[uuid.UUID]StoredSegment

// StoredSegment is what a listing says about a segment.
type StoredSegment struct {
	layout.Name
	Complete bool // it has a manifest
	Current  bool // it belongs to the history of the newest term
	// Objects counts its objects, of which it needs SegmentObjects. Archived means that one is in an archive class.
	Objects  int
	Archived bool
	Bytes    int64 // of its objects
}

// SegmentObjects counts a segment's batches, indexes and manifest.
const SegmentObjects = 3

// TakeInventory lists a store whose newest term has a history.
func TakeInventory(ctx context.Context, store objstore.Store, newestHistory string) (Inventory, error) {
	current, err := readHistory(ctx, store, newestHistory, newestHistory)
	if err != nil && !permanent(err) { // without its fork, the history counts as having every segment
		return nil, err
	}
	inventory := Inventory{}
	for o, err := range store.List(ctx, "") {
		if err != nil {
			return nil, fmt.Errorf("list %s: %w", store.URL(""), err)
		}
		inventory.add(o, current)
	}
	return inventory, nil
}

func (v Inventory) add(o objstore.Object, current history) {
	name, suffix, ok := layout.ParseKey(o.Key)
	if !ok {
		return
	}
	known := v[name.ID]
	v[name.ID] = StoredSegment{
		Name: name, Complete: known.Complete || suffix == layout.ManifestSuffix, Current: current.has(name.ID),
		Objects: known.Objects + 1, Archived: known.Archived || o.Archived, Bytes: known.Bytes + o.Bytes,
	}
}

// Divide returns the fork after previous that continues the segments for which own is true. needed is
// false if those are the segments of the current history.
func (v Inventory) Divide(previous string, own func(StoredSegment) bool) (f Fork, needed bool) {
	f.Previous = previous
	for _, id := range slices.SortedFunc(maps.Keys(v), uuid.UUID.Compare) {
		continued := own(v[id])
		needed = needed || continued != v[id].Current
		if continued {
			f.Own = append(f.Own, id)
		} else {
			f.Other = append(f.Other, id)
		}
	}
	return f, needed
}

// Fork returns the fork with which a cluster continues the survey's history, in the topics that it does not
// have yet. has reports whether it has the topic with a layout.TopicPrefix.
func (s *Survey) Fork(has func(topicPrefix string) bool) (f Fork, needed bool) {
	assert.That(!s.Preview, "a fork needs the segments of all topics")
	return s.inventory.Divide(s.Newest.History, func(c StoredSegment) bool {
		if has(c.TopicPrefix) {
			return c.Current
		}
		return s.history.has(c.ID) && !s.leftOut[c.ID]
	})
}

// Diverged reports whether the survey has a segment of a topic that the store's newest history lacks.
func (s *Survey) Diverged(t *Recoverable) bool {
	for _, h := range t.Heads {
		for _, c := range h.Segments {
			if !s.inventory[c.ID].Current {
				return true
			}
		}
	}
	return false
}
