package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"sluice/internal/bucket/objstore"
	"sluice/protocol/uuid"
)

// Prune deletes the objects that a generation no longer needs, given the state that it has just stored.
func Prune(ctx context.Context, store objstore.Store, generation uuid.UUID, newest *State) error {
	return cmp.Or(pruneStates(ctx, store, generation, newest.Deleted), pruneStarts(ctx, store, generation, newest))
}

// pruneStates deletes old states, and the schemas that only those need. It keeps the newest Kept, those from
// which the deleted topics can be restored, and the last one before each fork.
func pruneStates(ctx context.Context, store objstore.Store, generation uuid.UUID, deleted []Deletion) error {
	states, err := list(ctx, store, prefixOf(generation), stateSuffix)
	if err != nil || len(states) <= Kept {
		return err
	}
	forks, err := list(ctx, store, prefixOf(generation), forkSuffix)
	if err != nil {
		return err
	}
	spared := map[string]bool{}
	for _, d := range deleted {
		spared[d.State] = true
	}
	for _, fork := range forks {
		if i := slices.IndexFunc(states, func(e Entry) bool { return e.Taken.Before(fork.Taken) }); i >= 0 {
			spared[states[i].Key] = true
		}
	}
	var doomed, older []Entry
	for _, e := range states[Kept:] {
		if spared[e.Key] {
			older = append(older, e)
		} else {
			doomed = append(doomed, e)
		}
	}
	schemas, err := unusedSchemas(ctx, store, states[Kept-1], older)
	if err != nil {
		return err
	}
	for _, e := range append(doomed, schemas...) {
		if err := store.Delete(ctx, e.Key); err != nil {
			return fmt.Errorf("delete %s: %w", store.URL(e.Key), err)
		}
	}
	return nil
}

// unusedSchemas returns the schemas that precede those of a state, and that none of the older states names.
// Later states name the same schemas as that state, or later ones.
func unusedSchemas(ctx context.Context, store objstore.Store, from Entry, older []Entry) ([]Entry, error) {
	unused, err := list(ctx, store, prefixOf(from.Generation), schemasSuffix)
	if err != nil {
		return nil, err
	}
	for _, e := range slices.Concat([]Entry{from}, older) {
		if len(unused) == 0 {
			break
		}
		state, err := ReadState(ctx, store, e.Key)
		if errors.Is(err, ErrDamaged) { // it may name any of them
			return nil, nil
		}
		if err != nil {
			return nil, err
		}
		unused = slices.DeleteFunc(unused, func(schemas Entry) bool {
			return schemas.Key == state.Schemas || e == from && schemas.Key > state.Schemas
		})
	}
	return unused, nil
}
