package backup

// Segments of topics that a state does not have as tiered. Such a topic was either deleted before the state,
// and a restore must leave it alone, or created after it, and a restore must bring it back. Two brokers' clocks
// cannot tell which, so the state lists the first kind.

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"sluice/addon/bucket/catalog"
	"sluice/addon/bucket/layout"
	"sluice/addon/bucket/objstore"
)

// StoredTopics returns the layout.TopicPrefix of each topic that has had segments in the store, given the
// previous state of a history and the cluster's catalog. Call it before reading the metadata, or a new topic
// could be taken for a deleted one.
func StoredTopics(ctx context.Context, store objstore.Store, previous *State, history string, known []*catalog.Segment) (map[string]bool, error) {
	prefixes := map[string]bool{}
	for _, c := range known {
		prefixes[layout.TopicPrefix(c.Topic, c.TopicID)] = true
	}
	if previous.Strays == nil || previous.History != history { // other clusters may have left segments
		inventory, err := TakeInventory(ctx, store, "")
		for _, c := range inventory {
			prefixes[c.TopicPrefix] = true
		}
		return prefixes, err
	}
	for _, t := range previous.Topics {
		if t.Tiered() { // the catalog may have lost its segments
			prefixes[layout.TopicPrefix(t.Name, t.ID)] = true
		}
	}
	for _, prefix := range previous.Strays {
		if prefixes[prefix] {
			continue
		}
		for _, err := range store.List(ctx, prefix) {
			if err != nil {
				return nil, fmt.Errorf("list %s: %w", store.URL(prefix), err)
			}
			prefixes[prefix] = true
			break
		}
	}
	return prefixes, nil
}

// NoteStrays sets Strays, given the result of StoredTopics.
func (s *State) NoteStrays(stored map[string]bool) {
	stored = maps.Clone(stored)
	for _, t := range s.Topics {
		if t.Tiered() {
			delete(stored, layout.TopicPrefix(t.Name, t.ID))
		}
	}
	s.Strays = append([]string{}, slices.Sorted(maps.Keys(stored))...)
}

// precedes reports whether a topic that the state does not have as tiered was tiered after it, given the
// topic's last upload.
func (s *State) precedes(last *catalog.Segment) bool {
	if s.Strays == nil {
		return last.StartedMs >= s.DateMs()
	}
	_, stray := slices.BinarySearch(s.Strays, layout.TopicPrefix(last.Topic, last.TopicID))
	return !stray
}
