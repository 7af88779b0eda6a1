package backup

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"sluice/addon/bucket/objstore"
	"sluice/protocol/uuid"
)

// Pruner deletes the objects that a generation no longer needs. It remembers the states that it has read,
// which never change. The zero value is ready. It is not safe for concurrent use.
type Pruner struct {
	outlines map[string]outline // of the intact states at the last call, by key
}

// Prune takes the state that the generation has just stored, and how far back its history reaches.
func (p *Pruner) Prune(ctx context.Context, store objstore.Store, generation uuid.UUID, newest *State, history time.Duration) error {
	return cmp.Or(p.pruneStates(ctx, store, generation, newest, history), pruneStarts(ctx, store, generation, newest))
}

// pruneStates deletes the states that thin gives up, and then the schemas that only those need.
func (p *Pruner) pruneStates(ctx context.Context, store objstore.Store, generation uuid.UUID, newest *State, history time.Duration) error {
	entries, err := list(ctx, store, prefixOf(generation), stateSuffix)
	if err != nil || len(entries) <= Kept {
		return err
	}
	states, err := p.read(ctx, store, entries)
	if err != nil {
		return err
	}
	repair, err := ReadRepair(ctx, store, generation)
	if err != nil {
		return err
	}
	needed := map[string]bool{cmp.Or(repair, &Repair{}).State: true}
	for _, d := range newest.Deleted {
		needed[d.State] = true
	}
	kept := thin(states, needed, history)
	schemas, err := list(ctx, store, prefixOf(generation), schemasSuffix)
	if err != nil {
		return err
	}
	// Another broker may be about to store a state that names later schemas.
	schemas = slices.DeleteFunc(schemas, func(e Entry) bool { return !e.Taken.Before(entries[Kept-1].Taken) })
	for _, o := range states {
		if kept[o.key] { // a damaged state may name any schemas
			schemas = slices.DeleteFunc(schemas, func(e Entry) bool { return o.damaged || slices.Contains(o.schemas, e.Key) })
		}
	}
	doomed := slices.DeleteFunc(entries, func(e Entry) bool { return kept[e.Key] })
	for _, e := range append(doomed, schemas...) {
		if err := store.Delete(ctx, e.Key); err != nil {
			return fmt.Errorf("delete %s: %w", store.URL(e.Key), err)
		}
	}
	return nil
}

func (p *Pruner) read(ctx context.Context, store objstore.Store, entries []Entry) ([]outline, error) {
	states, intact := make([]outline, len(entries)), map[string]outline{}
	for i, e := range entries {
		o, known := p.outlines[e.Key]
		if !known {
			state, err := ReadState(ctx, store, e.Key)
			if permanent(err) {
				states[i] = outline{key: e.Key, damaged: true}
				continue
			}
			if err != nil {
				return nil, err
			}
			o = outlineOf(e.Key, state)
		}
		states[i] = o
		intact[e.Key] = o
	}
	p.outlines = intact
	return states, nil
}
