package reader

import (
	"time"

	"sluice/internal/bucket/catalog"
	"sluice/internal/bucket/layout"
	"sluice/protocol/record"
	"sluice/replication/replica"
	"sluice/storage/partlog"
)

// Search implements replica.Remote.
func (r *Reader) Search(t replica.Tiered, timestampMs, upTo, waitMs int64) (found partlog.TimestampOffset, ok bool, err error) {
	deadline := r.searchDeadline(waitMs)
	l, err := await(r, deadline, func() (catalog.Lineage, error) { return r.lineage(t) })
	if err != nil {
		return found, false, err
	}
	for span := range l.Spans(t.Log.LogStartOffset(), upTo) {
		if err := r.checkHole(t, span); err != nil {
			return found, false, err
		}
		if span.Segment == nil || span.MaxTimestampMs < timestampMs {
			continue
		}
		if found, ok, err := r.searchSpan(t, span, timestampMs, deadline); ok || err != nil {
			return found, ok, err
		}
	}
	return found, false, nil
}

func (r *Reader) searchSpan(t replica.Tiered, span catalog.Span, timestampMs int64, deadline time.Duration) (none partlog.TimestampOffset, ok bool, err error) {
	x, err := await(r, deadline, func() (*layout.Index, error) { return r.index(t, span.Segment) })
	if err != nil {
		return none, false, err
	}
	for i := max(x.BlockSince(timestampMs), x.BlockOf(span.From)); i < x.Blocks(); i++ {
		block, err := await(r, deadline, func() (*layout.Block, error) { return r.block(t, x, i) })
		if err != nil {
			return none, false, err
		}
		for j := block.Find(span.From); j < block.Len(); j++ {
			b := block.Batch(j)
			if b.NextOffset() > span.To {
				return none, false, nil
			}
			if b.MaxTimestamp() < timestampMs {
				continue
			}
			if found, ok, err := b.FirstSince(timestampMs, span.From); ok || err != nil {
				return partlog.TimestampOffset{TimestampMs: found.TimestampMs, Offset: found.Offset, LeaderEpoch: b.LeaderEpoch()}, ok, err
			}
		}
	}
	return none, false, nil
}

// MaxTimestamp implements replica.Remote.
func (r *Reader) MaxTimestamp(t replica.Tiered, upTo, waitMs int64) (int64, error) {
	largest := record.NoTimestamp
	l, err := await(r, r.searchDeadline(waitMs), func() (catalog.Lineage, error) { return r.lineage(t) })
	if err != nil {
		return largest, err
	}
	for span := range l.Spans(t.Log.LogStartOffset(), upTo) {
		if err := r.checkHole(t, span); err != nil {
			return largest, err
		}
		if span.Segment != nil {
			largest = max(largest, span.MaxTimestampMs)
		}
	}
	return largest, nil
}
