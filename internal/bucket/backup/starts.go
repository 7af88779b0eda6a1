package backup

// Start marks. The newest state can be minutes older than a purge or an expiry, and a deleted segment looks
// like a lost one. A leader therefore stores its log start offset before it deletes segments.

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"sluice/internal/bucket/catalog"
	"sluice/internal/bucket/objstore"
	"sluice/protocol/uuid"
)

const maxStartBytes = 32

func startsPrefix(generation uuid.UUID) string { return prefixOf(generation) + "starts/" }

// MarkStart records that a partition's records before an offset have been deleted on purpose.
func MarkStart(ctx context.Context, store objstore.Store, generation uuid.UUID, k catalog.Key, offset int64) error {
	key := fmt.Sprintf("%s%s/%d", startsPrefix(generation), k.TopicID, k.Index)
	return objstore.PutBytes(ctx, store, key, fmt.Appendln(nil, offset))
}

// startMark names the object that MarkStart has written for a partition.
type startMark struct {
	catalog.Key
	object string
}

func listStarts(ctx context.Context, store objstore.Store, generation uuid.UUID) (marks []startMark, _ error) {
	prefix := startsPrefix(generation)
	for o, err := range store.List(ctx, prefix) {
		if err != nil {
			return nil, fmt.Errorf("list %s: %w", store.URL(prefix), err)
		}
		topic, partition, _ := strings.Cut(strings.TrimPrefix(o.Key, prefix), "/")
		id, idErr := uuid.Parse(topic)
		index, indexErr := strconv.ParseInt(partition, 10, 32)
		if idErr == nil && indexErr == nil {
			marks = append(marks, startMark{catalog.Key{TopicID: id, Index: int32(index)}, o.Key})
		}
	}
	return marks, nil
}

// readStarts sets deletedBefore of the tiered topics. It must follow the listing of the segments, so that it
// finds the mark of each deletion that the listing has seen. A damaged mark excuses nothing.
func (s *Survey) readStarts(ctx context.Context, store objstore.Store) error {
	// A restore with --state needs all records of that state, so a later deletion counts as a loss there.
	if s.Source == nil || s.Selection.State != "" {
		return nil
	}
	marks, err := listStarts(ctx, store, s.Source.Generation)
	if err != nil {
		return err
	}
	tiered := map[uuid.UUID]*Recoverable{}
	for _, t := range s.Topics {
		if t.Tiered() {
			t.deletedBefore = map[int32]int64{}
			tiered[t.ID] = t
		}
	}
	marks = slices.DeleteFunc(marks, func(m startMark) bool { return tiered[m.TopicID] == nil })
	contents := make([][]byte, len(marks))
	err = each(ctx, len(marks), func(ctx context.Context, i int) (err error) {
		contents[i], err = objstore.ReadAll(ctx, store, marks[i].object, maxStartBytes)
		return err
	})
	for i, m := range marks {
		if offset, err := strconv.ParseInt(strings.TrimSpace(string(contents[i])), 10, 64); err == nil {
			tiered[m.TopicID].deletedBefore[m.Index] = offset
		}
	}
	return err
}

// pruneStarts deletes the marks of the topics that a state can no longer bring back.
func pruneStarts(ctx context.Context, store objstore.Store, generation uuid.UUID, newest *State) error {
	marks, err := listStarts(ctx, store, generation)
	if err != nil {
		return err
	}
	needed := map[uuid.UUID]bool{}
	for _, t := range newest.Topics {
		needed[t.ID] = true
	}
	for _, d := range newest.Deleted {
		needed[d.ID] = true
	}
	for _, m := range marks {
		if needed[m.TopicID] {
			continue
		}
		if err := store.Delete(ctx, m.object); err != nil {
			return fmt.Errorf("delete %s: %w", store.URL(m.object), err)
		}
	}
	return nil
}
