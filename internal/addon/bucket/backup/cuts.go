package backup

// A tiered log that ends at a mirror.Cut, which may lie inside a segment. Readers use only the part of a
// segment that has the log's leader epochs, as after an unclean election.

import (
	"context"
	"fmt"
	"slices"

	"sluice/internal/addon/bucket/catalog"
	"sluice/internal/addon/bucket/layout"
	"sluice/internal/addon/bucket/objstore"
	"sluice/protocol/record"
	"sluice/storage/producer"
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
	producers, err := producersAtEnd(ctx, store, lineage)
	if err != nil {
		return err
	}
	h.setEnd(end, history, producers)
	return h.measure(last)
}

// producersAtEnd replays the batches after the last whole segment. A log that did not know its open
// transactions would deliver their records even after an abort.
func producersAtEnd(ctx context.Context, store objstore.Store, l catalog.Lineage) (*producer.Table, error) {
	var spans []catalog.Span
	for span := range l.Spans(l.History[0].StartOffset, l.LogEndOffset) {
		switch {
		case span.Segment == nil: // measure reports the hole
		case span.To == span.EndOffset:
			spans = []catalog.Span{span}
		default:
			spans = append(spans, span)
		}
	}
	producers := &producer.Table{}
	for _, span := range spans {
		x, state, err := layout.Load(ctx, store, span.Segment)
		if err != nil {
			return nil, err
		}
		if span.To == span.EndOffset {
			producers, err = producersAfter(span.Segment, state)
		} else {
			err = replay(ctx, store, x, span, producers)
		}
		if err != nil {
			return nil, err
		}
	}
	return producers, nil
}

func replay(ctx context.Context, store objstore.Store, x *layout.Index, span catalog.Span, producers *producer.Table) error {
	for i := x.BlockOf(span.From); i <= x.BlockOf(span.To-1); i++ {
		block, err := x.ReadBlock(ctx, store, i)
		if err != nil {
			return err
		}
		for j := block.Find(span.From); j < block.Len() && block.Batch(j).NextOffset() <= span.To; j++ {
			update, _, _, err := producers.Prepare(block.Batch(j), record.Replication, 0)
			if err != nil {
				return fmt.Errorf("%s is %w: %w", layout.ObjectKey(span.Segment, layout.LogSuffix), ErrDamaged, err)
			}
			producers.Apply(update)
		}
	}
	return nil
}
