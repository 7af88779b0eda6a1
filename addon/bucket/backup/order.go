package backup

// The order of states. No clock decides it:
//
//   - Within a generation, the time in a key is a sequence number. It is higher than that of every state
//     which the uploader has found, whatever its clock says.
//   - Between generations, the term in which the newest state was uploaded decides.

import (
	"cmp"
	"context"
	"math"
	"slices"

	"sluice/addon/bucket/objstore"
	"sluice/protocol/uuid"
)

// Stamp sets the fields that order and date a state which follows the stored ones. clockMs is the
// uploader's time, and sinceMs how long it has known the latest state.
func (s *State) Stamp(stored Stored, term, clockMs, sinceMs int64) {
	s.Term = max(term, stored.Latest.Term)
	s.TakenMs = max(clockMs, stored.TakenMs()+1)
	if s.TakenMs != clockMs {
		s.ClockMs = clockMs
	}
	s.RunMs = stored.Latest.RunMs + sinceMs
}

// HighestTerm returns the highest term of the store's states, or 0. It exceeds the newest term if the store
// has lost its terms, and their numbers have begun again.
func HighestTerm(ctx context.Context, store objstore.Store) (highest int64, _ error) {
	all, err := list(ctx, store, keyPrefix, stateSuffix)
	if err != nil {
		return 0, err
	}
	terms, err := lastTerms(ctx, store, all)
	for _, term := range terms {
		highest = max(highest, term)
	}
	return highest, err
}

// lastTerms returns the term of each generation's newest intact state. entries are in the order of list.
func lastTerms(ctx context.Context, store objstore.Store, entries []Entry) (map[uuid.UUID]int64, error) {
	terms := map[uuid.UUID]int64{}
	for _, e := range entries {
		if _, found := terms[e.Generation]; found {
			continue
		}
		switch state, err := ReadState(ctx, store, e.Key); {
		case err == nil:
			terms[e.Generation] = state.Term
		case !permanent(err):
			return nil, err
		}
	}
	return terms, nil
}

// listStates returns the states of all generations, the newest first. writer is the generation of the
// store's newest term.
func listStates(ctx context.Context, store objstore.Store, writer uuid.UUID) ([]Entry, error) {
	all, err := list(ctx, store, keyPrefix, stateSuffix)
	if err != nil || !slices.ContainsFunc(all, func(e Entry) bool { return e.Generation != all[0].Generation }) {
		return all, err
	}
	terms, err := lastTerms(ctx, store, all)
	rank := func(e Entry) int64 {
		// The states of earlier releases have no term. Only their times order them, except that the last
		// writer's are the newest.
		if terms[e.Generation] == 0 && e.Generation == writer {
			return math.MaxInt64
		}
		return terms[e.Generation]
	}
	slices.SortStableFunc(all, func(a, b Entry) int { return cmp.Compare(rank(b), rank(a)) })
	return all, err
}

// A reading is what a state's uploader has measured.
type reading struct{ clockMs, runMs int64 }

// dates returns when each of a generation's states was taken, given their readings, the oldest first. It
// trusts the longest sequence of clocks that never goes back, and dates the other states by how long the
// cluster ran between them and a trusted one.
func dates(readings []reading) []int64 {
	trusted := longestRising(readings)
	result := make([]int64, len(readings))
	for i, r := range readings {
		next, _ := slices.BinarySearch(trusted, i)
		if next < len(trusted) && trusted[next] == i {
			result[i] = r.clockMs
			continue
		}
		anchor := readings[trusted[max(next-1, 0)]]
		result[i] = anchor.clockMs + r.runMs - anchor.runMs
		if next < len(trusted) {
			result[i] = min(result[i], readings[trusted[next]].clockMs)
		}
	}
	return result
}

// longestRising returns the indexes of the longest sequence of readings whose clock never goes back. Of
// several it takes the one that ends last, because a wrong clock is usually corrected.
func longestRising(readings []reading) (indexes []int) {
	length, before := make([]int, len(readings)), make([]int, len(readings))
	last := -1
	for i, r := range readings {
		length[i], before[i] = 1, -1
		for j, earlier := range readings[:i] {
			if earlier.clockMs <= r.clockMs && length[j]+1 >= length[i] {
				length[i], before[i] = length[j]+1, j
			}
		}
		if last < 0 || length[i] >= length[last] {
			last = i
		}
	}
	for i := last; i >= 0; i = before[i] {
		indexes = append(indexes, i)
	}
	slices.Reverse(indexes)
	return indexes
}
