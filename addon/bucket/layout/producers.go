package layout

import (
	"context"
	"fmt"
	"math"

	"sluice/addon/bucket/catalog"
	"sluice/addon/bucket/objstore"
	"sluice/protocol/record"
	"sluice/storage/producer"
)

// ProducersAfter decodes the producers in a segment's state.
func ProducersAfter(c *catalog.Segment, state State) (*producer.Table, error) {
	var producers producer.Table
	if err := producers.Load(state.Producers, c.EndOffset, 0, math.MaxInt64); err != nil || len(state.History) == 0 {
		return nil, fmt.Errorf("the producers or leader epochs in %s are %w", ObjectKey(c, IndexesSuffix), ErrDamaged)
	}
	return &producers, nil
}

// ProducersAtEnd replays the batches after the last whole segment. A log that did not know its open
// transactions would deliver their records even after an abort.
func ProducersAtEnd(ctx context.Context, store objstore.Store, l catalog.Lineage) (*producer.Table, error) {
	if len(l.History) == 0 {
		return nil, fmt.Errorf("the leader epochs before offset %d are %w", l.LogEndOffset, ErrDamaged)
	}
	var spans []catalog.Span
	for span := range l.Spans(l.History[0].StartOffset, l.LogEndOffset) {
		switch {
		case span.Segment == nil: // a hole has no batches to replay
		case span.To == span.EndOffset:
			spans = []catalog.Span{span}
		default:
			spans = append(spans, span)
		}
	}
	producers := &producer.Table{}
	for _, span := range spans {
		x, state, err := Load(ctx, store, span.Segment)
		if err != nil {
			return nil, err
		}
		if span.To == span.EndOffset {
			producers, err = ProducersAfter(span.Segment, state)
		} else {
			err = replay(ctx, store, x, span, producers)
		}
		if err != nil {
			return nil, err
		}
	}
	return producers, nil
}

func replay(ctx context.Context, store objstore.Store, x *Index, span catalog.Span, producers *producer.Table) error {
	for i := x.BlockOf(span.From); i <= x.BlockOf(span.To-1); i++ {
		block, err := x.ReadBlock(ctx, store, i)
		if err != nil {
			return err
		}
		for j := block.Find(span.From); j < block.Len() && block.Batch(j).NextOffset() <= span.To; j++ {
			update, _, _, err := producers.Prepare(block.Batch(j), record.Replication, 0)
			if err != nil {
				return fmt.Errorf("%s is %w: %w", ObjectKey(span.Segment, LogSuffix), ErrDamaged, err)
			}
			producers.Apply(update)
		}
	}
	return nil
}
