package backup

import (
	"context"
	"errors"
	"maps"
	"slices"

	"sluice/addon/bucket/catalog"
	"sluice/addon/bucket/layout"
	"sluice/addon/bucket/objstore"
	"sluice/internal/units"
)

// Verify reads and checks every object that a restore would use, and adds what is wrong to Losses. It only
// reads, and the store's cluster may be running. An error means that the check is incomplete.
func (s *Survey) Verify(ctx context.Context, store objstore.Store) error {
	ctx = objstore.Patient(ctx)
	var segments []*catalog.Segment
	for _, t := range s.Topics {
		for _, index := range slices.Sorted(maps.Keys(t.Heads)) {
			segments = append(segments, t.Heads[index].Segments...)
		}
	}
	failures := make([]error, len(segments))
	err := each(ctx, len(segments), func(ctx context.Context, i int) error {
		failures[i] = verifySegment(ctx, store, segments[i])
		return failures[i]
	})
	if err != nil {
		return err
	}
	for i, c := range segments {
		if failures[i] != nil {
			loss := LossIn(c.Topic, c.Index, "offsets %d to %d cannot be read: %v", c.StartOffset, c.EndOffset-1, failures[i])
			s.Losses = append(s.Losses, loss.AsDamage())
		}
	}
	problems, err := s.VerifyCopies(ctx, store)
	s.verified = err == nil
	s.Losses = append(s.Losses, problems...)
	return err
}

// noteUnfinished says what the unfinished segments of the selected topics cost. Without a cluster's catalog,
// only those without a manifest show.
func (s *Survey) noteUnfinished(r *Report) {
	var segments, bytes int64
	for id, c := range s.inventory {
		if (!c.Complete || s.Unfinished[id]) && s.Selection.includes(layout.TopicOf(c.TopicPrefix)) {
			segments++
			bytes += c.Bytes
		}
	}
	if segments > 0 {
		r.Note("unfinished segments hold %s (segments: %d). They are no damage: their uploads are running or were interrupted", units.FormatSize(float64(bytes)), segments)
	}
}

func verifySegment(ctx context.Context, store objstore.Store, c *catalog.Segment) error {
	x, _, err := layout.Load(ctx, store, c)
	for i := 0; err == nil && i < x.Blocks(); i++ {
		_, err = x.ReadBlock(ctx, store, i)
	}
	if !errors.Is(err, objstore.ErrNotFound) {
		return err
	}
	// The survey has just read the manifest, which a deletion removes first.
	if _, now := layout.Describe(ctx, store, layout.ObjectKey(c, layout.ManifestSuffix)); errors.Is(now, objstore.ErrNotFound) {
		return nil
	}
	return err
}
