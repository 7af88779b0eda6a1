package backup

// The records of package grace. Deleted segments stay in the store for a while, and these tell them from the
// others before a state does.

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"sluice/addon/bucket/catalog"
	"sluice/addon/bucket/grace"
	"sluice/addon/bucket/objstore"
	"sluice/protocol/topicpartition"
	"sluice/protocol/uuid"
)

// maxGraceBytes has room for two million segments.
const maxGraceBytes = 64 << 20

func gracePrefix(generation uuid.UUID) string { return prefixOf(generation) + "grace/" }

// PutGrace stores a partition's record.
func PutGrace(ctx context.Context, store objstore.Store, generation uuid.UUID, k topicpartition.Key, r grace.Record) error {
	content, _ := json.Marshal(r) // cannot fail for these types
	return objstore.PutBytes(ctx, store, markKey(gracePrefix(generation), k), content)
}

// ReadGrace returns a partition's record. A damaged one counts as none, so its period begins again.
func ReadGrace(ctx context.Context, store objstore.Store, generation uuid.UUID, k topicpartition.Key) (r grace.Record, found bool, _ error) {
	key := markKey(gracePrefix(generation), k)
	content, err := objstore.ReadAll(ctx, store, key, maxGraceBytes)
	if err != nil && !permanent(err) {
		return r, false, fmt.Errorf("read %s: %w", store.URL(key), err)
	}
	if errors.Join(err, json.Unmarshal(content, &r)) != nil || !catalog.ValidHistory(r.Epochs) {
		return grace.Record{}, false, nil //nolint:nilerr // see above
	}
	return r, true, nil
}

// readGraces sets graces of the topics.
func readGraces(ctx context.Context, store objstore.Store, generation uuid.UUID, topics map[uuid.UUID]*Recoverable) error {
	marks, err := listMarks(ctx, store, gracePrefix(generation))
	if err != nil {
		return err
	}
	marks = slices.DeleteFunc(marks, func(m mark) bool { return topics[m.TopicID] == nil })
	records := make([]grace.Record, len(marks))
	err = each(ctx, len(marks), func(ctx context.Context, i int) (err error) {
		records[i], _, err = ReadGrace(ctx, store, generation, marks[i].Key)
		return err
	})
	for i, m := range marks {
		topics[m.TopicID].graces[m.Index] = records[i]
	}
	return err
}

// applyGrace keeps deleted the records whose segments wait for the end of their grace period.
func (h *Head) applyGrace(lineage catalog.Lineage) {
	r := h.Topic.graces[h.Index]
	// Another history of the partition may have written the record, with other records at those offsets.
	if slices.ContainsFunc(h.Segments, func(c *catalog.Segment) bool { return c.ID == r.Witness && lineage.ValidTo(c) > c.StartOffset }) {
		h.grace = r
	}
}

// DeletedRecords are those of a topic that retention or a purge has deleted, and that are still in the store.
type DeletedRecords struct {
	Topic   string    `json:"topic"`
	Offsets int64     `json:"offsets" doc:"Over all partitions."`
	Until   time.Time `json:"until" doc:"About when the first of them are erased."`
}

func (s *Survey) deletedRecords(nowMs int64) (all []DeletedRecords) {
	for _, t := range s.Topics {
		d := DeletedRecords{Topic: t.Name}
		for _, h := range t.Heads {
			from, leftMs, found := h.grace.Undoable()
			if !found || from >= h.storedEnd() {
				continue
			}
			d.Offsets += min(h.grace.LogStartOffset, h.storedEnd()) - from
			if until := time.UnixMilli(nowMs + leftMs).UTC(); d.Until.IsZero() || until.Before(d.Until) {
				d.Until = until
			}
		}
		if d.Offsets > 0 {
			all = append(all, d)
		}
	}
	return all
}

// storedEnd returns the highest end offset of a segment.
func (h *Head) storedEnd() (end int64) {
	for _, c := range h.AllSegments() {
		end = max(end, c.EndOffset)
	}
	return end
}

// AllSegments returns Segments and those of an empty log, which wait for their deletion.
func (h *Head) AllSegments() []*catalog.Segment {
	return slices.Concat(h.retired, h.Segments)
}

// DeletionLoss returns the entry of Losses that names the offsets which were deleted after the state, or the zero Loss.
func (h *Head) DeletionLoss() Loss {
	return h.deletionLoss
}

func (h *Head) loseDeleted(from, to int64) {
	h.lose("offsets %d to %d were deleted after the state", from, to-1)
	h.deletionLoss = h.losses[len(h.losses)-1]
}
