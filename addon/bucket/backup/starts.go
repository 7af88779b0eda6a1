package backup

// Start marks. The newest state can be minutes older than a purge or an expiry, and a deleted segment looks
// like a lost one. A leader therefore stores its log start offset before it deletes segments.

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"sluice/addon/bucket/grace"
	"sluice/addon/bucket/objstore"
	"sluice/protocol/topicpartition"
	"sluice/protocol/uuid"
)

const maxStartBytes = 32

func startsPrefix(generation uuid.UUID) string { return prefixOf(generation) + "starts/" }

// MarkStart records that a partition's records before an offset have been deleted on purpose.
func MarkStart(ctx context.Context, store objstore.Store, generation uuid.UUID, k topicpartition.Key, offset int64) error {
	return objstore.PutBytes(ctx, store, markKey(startsPrefix(generation), k), fmt.Appendln(nil, offset))
}

func markKey(prefix string, k topicpartition.Key) string {
	return fmt.Sprintf("%s%s/%d", prefix, k.TopicID, k.Index)
}

// mark names the object that MarkStart or PutGrace has written for a partition.
type mark struct {
	topicpartition.Key
	object string
}

func listMarks(ctx context.Context, store objstore.Store, prefix string) (marks []mark, _ error) {
	for o, err := range store.List(ctx, prefix) {
		if err != nil {
			return nil, fmt.Errorf("list %s: %w", store.URL(prefix), err)
		}
		topic, partition, _ := strings.Cut(strings.TrimPrefix(o.Key, prefix), "/")
		id, idErr := uuid.Parse(topic)
		index, indexErr := strconv.ParseInt(partition, 10, 32)
		if idErr == nil && indexErr == nil {
			marks = append(marks, mark{topicpartition.Key{TopicID: id, Index: int32(index)}, o.Key})
		}
	}
	return marks, nil
}

// Newest reports whether the selection is not of an earlier state.
func (s Selection) Newest() bool { return s.State == "" && s.At.IsZero() }

// readStarts sets deletedBefore and graces of the tiered topics. It must follow the listing of the segments, so that it
// finds the mark of each deletion that the listing has seen. A damaged mark excuses nothing.
func (s *Survey) readStarts(ctx context.Context, store objstore.Store) error {
	// A restore with --state needs all records of that state, so a later deletion counts as a loss there.
	if s.Source == nil || !s.Selection.Newest() {
		return nil
	}
	marks, err := listMarks(ctx, store, startsPrefix(s.Source.Generation))
	if err != nil {
		return err
	}
	tiered := map[uuid.UUID]*Recoverable{}
	for _, t := range s.Topics {
		if t.Tiered() {
			t.deletedBefore = map[int32]int64{}
			t.graces = map[int32]grace.Record{}
			tiered[t.ID] = t
		}
	}
	marks = slices.DeleteFunc(marks, func(m mark) bool { return tiered[m.TopicID] == nil })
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
	if err != nil {
		return err
	}
	return readGraces(ctx, store, s.Source.Generation, tiered)
}

// pruneStarts deletes the marks of the topics that a state can no longer bring back.
func pruneStarts(ctx context.Context, store objstore.Store, generation uuid.UUID, newest *State) error {
	starts, err := listMarks(ctx, store, startsPrefix(generation))
	if err != nil {
		return err
	}
	graces, err := listMarks(ctx, store, gracePrefix(generation))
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
	for _, m := range slices.Concat(starts, graces) {
		if needed[m.TopicID] {
			continue
		}
		if err := store.Delete(ctx, m.object); err != nil {
			return fmt.Errorf("delete %s: %w", store.URL(m.object), err)
		}
	}
	return nil
}
