package backup

// The marks of deleted topics whose restore has begun, and has not finished. Such a topic exists, but may lack
// records or its groups' offsets, so the states go on listing it as deleted.

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"sluice/addon/bucket/objstore"
	"sluice/protocol/uuid"
)

// Undeletions are those marks of one generation.
type Undeletions struct {
	Store      objstore.Store
	Generation uuid.UUID
}

func (u Undeletions) prefix() string { return prefixOf(u.Generation) + "undeleting/" }

// Begin marks a topic, before it is created.
func (u Undeletions) Begin(ctx context.Context, topic uuid.UUID) error {
	return objstore.PutBytes(ctx, u.Store, u.prefix()+topic.String(), []byte("\n"))
}

// List returns the marked topics.
func (u Undeletions) List(ctx context.Context) (topics []uuid.UUID, _ error) {
	for o, err := range u.Store.List(ctx, u.prefix()) {
		if err != nil {
			return nil, fmt.Errorf("list %s: %w", u.Store.URL(u.prefix()), err)
		}
		if id, err := uuid.Parse(strings.TrimPrefix(o.Key, u.prefix())); err == nil {
			topics = append(topics, id)
		}
	}
	return topics, nil
}

// End removes some of the marks, and returns the other topics.
func (u Undeletions) End(ctx context.Context, ends func(topic uuid.UUID) bool) (left []uuid.UUID, _ error) {
	topics, err := u.List(ctx)
	for _, id := range topics {
		key := u.prefix() + id.String()
		if !ends(id) {
			left = append(left, id)
		} else if err := u.Store.Delete(ctx, key); err != nil {
			return nil, fmt.Errorf("delete %s: %w", u.Store.URL(key), err)
		}
	}
	return left, err
}

// Lacks reports whether a state can bring back no record of a topic, even as a deleted one.
func (s *State) Lacks(topic uuid.UUID) bool {
	return !slices.ContainsFunc(s.Topics, func(t Topic) bool { return t.ID == topic && t.backedUp() }) &&
		!slices.ContainsFunc(s.Deleted, func(d Deletion) bool { return d.ID == topic })
}
