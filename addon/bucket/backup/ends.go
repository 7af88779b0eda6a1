package backup

// Where each partition of a survey ends.

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"slices"

	"sluice/addon/bucket/catalog"
	"sluice/addon/bucket/layout"
	"sluice/addon/bucket/objstore"
	"sluice/protocol/record"
	"sluice/protocol/uuid"
)

func (s *Survey) findHeads(ctx context.Context, store objstore.Store, segments map[uuid.UUID][]*catalog.Segment) error {
	var heads []*Head
	for _, t := range s.Topics {
		t.Heads = map[int32]*Head{}
		t.Discarded = map[int32][]*catalog.Segment{}
		for _, c := range segments[t.ID] {
			if !t.Tiered() { // tiering had been turned off, which deletes the segments
				break
			}
			if t.Heads[c.Index] == nil {
				t.Heads[c.Index] = &Head{Topic: t, Index: c.Index}
				heads = append(heads, t.Heads[c.Index])
			}
			t.Heads[c.Index].Segments = append(t.Heads[c.Index].Segments, c)
		}
	}
	err := each(ctx, len(heads), func(ctx context.Context, i int) error {
		return heads[i].find(ctx, store, s.cutOf(heads[i].Topic, heads[i].Index))
	})
	if err != nil {
		return err
	}
	for _, h := range heads {
		if h.purged() { // addEmptiedHeads replaces it
			h.Topic.deletedBefore[h.Index] = max(h.Topic.deletedBefore[h.Index], h.grace.LogStartOffset)
		} else {
			s.addLosses(h)
		}
		s.unusable = append(s.unusable, h.unusable...)
		t := h.Topic
		t.Partitions = max(t.Partitions, h.Index+1) // partitions may have been added since the state
		if h.EndOffset == 0 {
			t.Discarded[h.Index] = h.segmentsAfter(s.cutOf(t, h.Index))
			delete(t.Heads, h.Index)
			continue
		}
		t.LeaderEpoch = max(t.LeaderEpoch, int32(h.Epochs[len(h.Epochs)-1].Epoch))
	}
	for _, t := range s.Topics {
		t.addEmptyHeads()
		s.addEmptiedHeads(t)
	}
	s.reportReusedOffsets()
	s.reportMissingEnds()
	return s.reportArchived(ctx, store, heads)
}

// reportReusedOffsets names the partitions that end before an unusable segment. Unlike a gap, consumers
// do not notice that, and the first write makes it final.
func (s *Survey) reportReusedOffsets() {
	topics := map[string]*Recoverable{}
	for _, t := range s.Topics {
		topics[layout.TopicPrefix(t.Name, t.ID)] = t
	}
	slices.Sort(s.unusable)
	reported := map[string]bool{}
	for _, name := range s.unusable {
		parsed, _, ok := layout.ParseKey(name + layout.LogSuffix)
		t, index, start := topics[parsed.TopicPrefix], parsed.Index, parsed.StartOffset
		if !ok || t == nil || !t.Tiered() {
			continue
		}
		partition, end := fmt.Sprintf("%s-%d", t.Name, index), cmp.Or(t.Heads[index], &Head{}).EndOffset
		if start >= end && !reported[partition] {
			reported[partition] = true
			loss := LossIn(t.Name, index, "new records reuse the offsets from %d, because the segment %s is incomplete or damaged. "+
				"If you have its objects, put them back and restore again before any write", end, name)
			loss.Damage = s.inventory[parsed.ID].Complete // otherwise the upload was running when the cluster was lost
			s.Losses = append(s.Losses, loss)
		}
	}
}

// reportMissingEnds names the partitions that had uploaded more when the state was taken.
func (s *Survey) reportMissingEnds() {
	for _, t := range s.Topics {
		for _, index := range slices.Sorted(maps.Keys(t.UploadedEnds)) {
			uploaded, ends, cut := t.UploadedEnds[index], s.State.Ends[t.ID], s.cutOf(t, index)
			if 0 <= index && int(index) < len(ends) && cut.Shortens(uploaded, record.LeaderEpoch(ends[index].LeaderEpoch)) {
				uploaded = cut.Offset // or the discarded records would count as damage
			}
			if end := cmp.Or(t.Heads[index], &Head{}).EndOffset; end < uploaded {
				loss := LossIn(t.Name, index, "offsets %d to %d had been uploaded, and have no segment", end, uploaded-1)
				s.Losses = append(s.Losses, loss.AsDamage())
			}
		}
	}
}

// addEmptyHeads lets a partition whose records had all been deleted continue at its old offset.
func (t *Recoverable) addEmptyHeads() {
	for index, start := range t.StartOffsets {
		if h := t.Heads[index]; index >= 0 && index < t.Partitions && (h == nil || h.EndOffset <= start) {
			t.Heads[index] = t.emptyHead(index, start)
		}
	}
}

// addEmptiedHeads does the same for a partition whose last segments were deleted after the state.
func (s *Survey) addEmptiedHeads(t *Recoverable) {
	for _, index := range slices.Sorted(maps.Keys(t.deletedBefore)) {
		recorded, start := t.StartOffsets[index], t.deletedBefore[index]
		h := t.Heads[index]
		hasRecords := h != nil && len(h.Segments) > 0 && !h.purged()
		if index < 0 || index >= t.Partitions || start <= recorded || hasRecords {
			continue
		}
		t.Heads[index] = t.emptyHead(index, start)
		t.Heads[index].loseDeleted(recorded, start)
		s.addLosses(t.Heads[index])
	}
}

// purged reports whether all the head's segments wait for their deletion.
func (h *Head) purged() bool {
	return h.grace.LogStartOffset > 0 && h.grace.LogStartOffset >= h.EndOffset
}

func (t *Recoverable) emptyHead(index int32, start int64) *Head {
	empty := &Head{Topic: t, Index: index, StartOffset: start, EndOffset: start, OldestMs: math.MaxInt64}
	if h := t.Heads[index]; h != nil {
		empty.retired = h.AllSegments()
		empty.grace = h.grace
	}
	return empty
}
