package backup

// A tiered log that ends at a mirror.Cut, which may lie inside a segment. Readers use only the part of a
// segment that has the log's leader epochs, as after an unclean election.

import (
	"context"
	"slices"

	"sluice/addon/bucket/catalog"
	"sluice/addon/bucket/layout"
	"sluice/addon/bucket/objstore"
	"sluice/protocol/ext/mirror"
)

// continueAt is continueAfter for an offset before the end of the last segment, whose history is given.
func (h *Head) continueAt(ctx context.Context, store objstore.Store, end int64, last *catalog.Segment, history []catalog.Epoch) error {
	history = slices.DeleteFunc(history, func(e catalog.Epoch) bool { return e.StartOffset >= end })
	if len(history) == 0 { // no record is left
		return nil
	}
	lineage, err := h.lineage(history, end)
	if err != nil {
		return err
	}
	producers, err := layout.ProducersAtEnd(ctx, store, lineage)
	if err != nil {
		return err
	}
	h.setEnd(end, history, producers)
	return h.measure(last)
}

// segmentsAfter returns the segments of which a cut leaves nothing.
func (h *Head) segmentsAfter(cut mirror.Cut) []*catalog.Segment {
	return slices.DeleteFunc(slices.Clone(h.Segments), func(c *catalog.Segment) bool {
		return c.StartOffset < cut.Offset || !cut.Shortens(c.EndOffset, c.LastEpoch())
	})
}
