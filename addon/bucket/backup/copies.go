package backup

// The copies of the topics that are not tiered (package logcopy), as states name them.

import (
	"context"
	"errors"
	"maps"
	"math"
	"slices"

	"sluice/addon/bucket/logcopy"
	"sluice/addon/bucket/objstore"
	"sluice/protocol/topicpartition"
	"sluice/protocol/uuid"
	"sluice/storage/partlog"
)

// CopiesPrefix returns the prefix of a generation's copies.
func CopiesPrefix(generation uuid.UUID) string { return prefixOf(generation) + "compacted/" }

// ReadCopies returns the copies that a state names. It returns nil if the state is damaged.
func ReadCopies(ctx context.Context, store objstore.Store, key string) (map[topicpartition.Key]logcopy.Copy, error) {
	state, err := ReadState(ctx, store, key)
	if permanent(err) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return state.Copies(), nil
}

// Copies returns the valid copies that the state names.
func (s *State) Copies() map[topicpartition.Key]logcopy.Copy {
	copies := map[topicpartition.Key]logcopy.Copy{}
	for _, t := range s.Topics {
		for index, c := range t.Copies {
			if c.Valid() {
				copies[topicpartition.Key{TopicID: t.ID, Index: int32(index)}] = c
			}
		}
	}
	return copies
}

// addCopies gives a head to each partition that has a copy.
func (s *Survey) addCopies(ctx context.Context, store objstore.Store) error {
	if !slices.ContainsFunc(s.Topics, func(t *Recoverable) bool { return len(t.Copies) > 0 }) {
		return nil
	}
	present, err := logcopy.List(ctx, store, CopiesPrefix(s.Source.Generation))
	if err != nil {
		return err
	}
	for _, t := range s.Topics {
		for index, c := range t.Copies {
			if cut := s.cutOf(t, int32(index)); c.Valid() && cut.Shortens(c.EndOffset, c.LeaderEpoch()) {
				c, err = c.Before(ctx, store, cut.Offset)
				if err != nil {
					return err
				}
			}
			h := &Head{Topic: t, Index: int32(index), OldestMs: math.MaxInt64}
			if h.Index >= t.Partitions || !c.Valid() {
				h.harm("its copy is skipped, because the state describes it wrongly")
			} else {
				h.takeCopy(store, c, present)
			}
			s.addLosses(h)
			if h.EndOffset > 0 {
				t.Heads[h.Index] = h
				t.LeaderEpoch = max(t.LeaderEpoch, int32(c.LeaderEpoch()))
			}
		}
	}
	return nil
}

func (h *Head) takeCopy(store objstore.Store, c logcopy.Copy, present logcopy.Listing) {
	h.Head = partlog.Head{StartOffset: c.StartOffset, EndOffset: c.EndOffset}
	if len(c.Parts) > 0 {
		h.Copy = &c
	}
	if c.Behind {
		h.lose("the records from offset %d on: its copy could not be brought up to date for this state", c.EndOffset)
	}
	from := c.StartOffset
	for _, p := range c.Parts {
		if present.Lacks(p) {
			h.Missing += p.EndOffset - from
			h.losses = append(h.losses, h.PartLoss(store, from, p))
		} else {
			h.Bytes += p.Bytes
			h.OldestMs, h.NewestMs = min(h.OldestMs, p.MaxTimestampMs), max(h.NewestMs, p.MaxTimestampMs)
		}
		from = p.EndOffset
	}
	if h.Topic.Configs["cleanup.policy"] == "compact" { // retention does not apply
		h.OldestMs = math.MaxInt64
	}
}

// PartLoss describes the loss of a part of the head's copy, which begins at an offset.
func (h *Head) PartLoss(store objstore.Store, from int64, p logcopy.Part) Loss {
	return h.Loss("offsets %d to %d are left empty, so their keys are absent or have older values: %s is missing, damaged or archived",
		from, p.EndOffset-1, store.URL(p.Key)).AsDamage()
}

// VerifyCopies reads every object of the survey's copies, and describes those that are missing or damaged.
// For one that the survey has already missed, the loss equals that in Losses. It only reads. An error
// means that the check is incomplete.
func (s *Survey) VerifyCopies(ctx context.Context, store objstore.Store) ([]Loss, error) {
	var heads []*Head
	for _, t := range s.Topics {
		for _, index := range slices.Sorted(maps.Keys(t.Heads)) {
			if h := t.Heads[index]; h.Copy != nil {
				heads = append(heads, h)
			}
		}
	}
	found := make([][]Loss, len(heads))
	err := each(ctx, len(heads), func(ctx context.Context, i int) error {
		from := heads[i].StartOffset
		for _, p := range heads[i].Copy.Parts {
			if _, err := p.Read(ctx, store); errors.Is(err, logcopy.ErrDamaged) {
				found[i] = append(found[i], heads[i].PartLoss(store, from, p))
			} else if err != nil {
				return err
			}
			from = p.EndOffset
		}
		return nil
	})
	return slices.Concat(found...), err
}
