package backup

import (
	"slices"
	"strings"

	"sluice/addon/bucket/objstore"
)

// LeftoverAdvice says what the operator may do with Report.Leftovers.
const LeftoverAdvice = "the cluster neither uses nor deletes these folders of earlier clusters, whose states include SCRAM keys. " +
	"To give up restores from them, delete their objects with the store's own tool, but keep those named *" + forkSuffix

// noteLeftovers lists the folders that no restore of the survey's state needs.
func (s *Survey) noteLeftovers(store objstore.Store, unusedTopics []string) {
	// Any other state may be older than the writer's topics, and the writer's own folder would be listed.
	if s.Source == nil || s.Source.Generation != s.Newest.Generation || !s.Selection.Whole() || !s.Selection.Newest() {
		return
	}
	for _, other := range s.Others {
		// A topic in its grace period comes back from the last state that had it.
		folder := prefixOf(other.Generation)
		if !slices.ContainsFunc(s.State.Deleted, func(d Deletion) bool { return strings.HasPrefix(d.State, folder) }) {
			s.Leftovers = append(s.Leftovers, store.URL(folder))
		}
	}
	for _, prefix := range slices.Sorted(slices.Values(unusedTopics)) {
		s.Leftovers = append(s.Leftovers, store.URL(prefix))
	}
}

// ConfirmedLeftovers is Leftovers, or none while the writer's restore may still need them.
func (s *Survey) ConfirmedLeftovers() []string {
	if s.Newest.Held {
		return nil
	}
	return s.Leftovers
}
