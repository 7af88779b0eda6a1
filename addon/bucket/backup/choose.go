package backup

// The choice of the state from which a survey starts.

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"sluice/addon/bucket/objstore"
	"sluice/protocol/uuid"
)

// candidates returns the states that a restore uses by default, the newest first. A cluster that has not
// been restored prefers those of its predecessors to its own, and those of a cluster whose restore did
// not finish come into question only if there are no others.
func (s *Survey) candidates(ctx context.Context, store objstore.Store, own uuid.UUID, all []Entry) ([]Entry, error) {
	marks, err := readMarks(ctx, store)
	if err != nil {
		return nil, err
	}
	if marks[own] == Restored || s.PrefersOwn {
		return slices.DeleteFunc(slices.Clone(all), func(e Entry) bool { return e.Generation != own }), nil
	}
	others := slices.DeleteFunc(slices.Clone(all), func(e Entry) bool { return e.Generation == own })
	whole := slices.DeleteFunc(slices.Clone(others), func(e Entry) bool { return marks[e.Generation] == Restoring })
	switch {
	case len(others) == 0:
		return all, nil
	case len(whole) == 0:
		return others, nil
	case whole[0] != others[0] && s.Selection.State == "":
		s.harm("the changes in a later cluster, whose restore did not finish; --state %s selects its state", others[0].Key)
	}
	return whole, nil
}

// resolveTime turns the selection of a time into that of a state.
func (s *Survey) resolveTime(ctx context.Context, store objstore.Store) error {
	if s.Selection.At.IsZero() {
		return nil
	}
	summaries, err := ListStates(ctx, store)
	if err == nil {
		s.Selection.State, err = stateAt(summaries, s.Selection.At)
	}
	return err
}

// chooseState reads the newest state that is intact.
func (s *Survey) chooseState(ctx context.Context, store objstore.Store, own uuid.UUID) error {
	if err := s.resolveTime(ctx, store); err != nil {
		return err
	}
	all, err := listStates(ctx, store, s.Newest.Generation)
	if err != nil {
		return err
	}
	candidates, err := s.candidates(ctx, store, own, all)
	if err != nil {
		return err
	}
	if key := cmp.Or(s.Selection.State, s.Resumed); key != "" {
		candidates = slices.DeleteFunc(slices.Clone(all), func(e Entry) bool { return e.Key != key })
		if len(candidates) == 0 {
			return fmt.Errorf("%s is not a stored state", store.URL(key))
		}
	}
	for _, e := range candidates {
		state, err := ReadState(ctx, store, e.Key)
		if err == nil {
			s.State, s.Source = state, &e
			break
		}
		if err := s.tolerate("a state is skipped", err); err != nil {
			return err
		}
	}
	s.pinned = s.Selection.State != "" && !s.Selection.Whole()
	if err := s.chooseStateOfDeleted(ctx, store, all); err != nil {
		return err
	}
	for _, e := range all {
		same := func(other Entry) bool { return other.Generation == e.Generation }
		if e.Generation != own && (s.Source == nil || !same(*s.Source)) && !slices.ContainsFunc(s.Others, same) {
			s.Others = append(s.Others, e)
		}
	}
	if s.Source != nil {
		s.earlier = slices.DeleteFunc(slices.Clone(all), func(e Entry) bool { return e.Generation != s.Source.Generation || e.Key >= s.Source.Key })
		s.Source.Taken = time.UnixMilli(s.State.DateMs()).UTC()
	}
	switch {
	case s.Source == nil:
		s.harm("the store has no state, so configs, users, ACLs, quotas, groups, schemas and topics without remote segments are lost")
	case s.Selection.Whole():
		for _, text := range s.State.Omitted {
			s.Losses = append(s.Losses, Loss{Kind: Omitted, Text: text})
		}
	}
	return nil
}

// chooseStateOfDeleted goes back to the last state that has the selected topics, if they have been deleted.
func (s *Survey) chooseStateOfDeleted(ctx context.Context, store objstore.Store, all []Entry) error {
	if s.Selection.State != "" {
		return nil
	}
	for _, name := range s.Selection.Topics {
		if earlier := s.State.namesakes(name); len(earlier) > 0 {
			s.harm("several topics have had the name %s, and this is the latest. For an earlier one, add %s", name, strings.Join(earlier, " or "))
		}
	}
	key, err := s.State.stateOfDeleted(s.Selection.Topics)
	i := slices.IndexFunc(all, func(e Entry) bool { return e.Key == key })
	if err != nil || i < 0 { // without the state, the segments still give the records
		return err
	}
	state, err := ReadState(ctx, store, key)
	if err != nil {
		return s.tolerate("the configs and groups of the deleted topic are lost", err)
	}
	s.State = state
	s.Source = &all[i]
	s.pinned = true
	return nil
}
