package reader

import (
	"errors"
	"time"

	"sluice/addon/bucket/catalog"
	"sluice/addon/bucket/layout"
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

var errNotListed = errors.New("no remote segment is known for the offset")

// NewestAround implements replica.RemoteTimes.
func (r *Reader) NewestAround(t replica.Tiered, offset int64) (timestampMs int64, err error) {
	p, _ := r.o.Catalog(keyOf(t)) // empty while it loads
	for span := range LineageOf(t, p).Spans(offset, t.Log.LocalLogStartOffset()) {
		if span.Segment != nil {
			return span.MaxTimestampMs, nil
		}
	}
	return 0, errNotListed
}

func (r *Reader) searchSpan(t replica.Tiered, span catalog.Span, timestampMs int64, deadline time.Duration) (found partlog.TimestampOffset, ok bool, err error) {
	err = r.eachBatch(t, span, timestampMs, deadline, func(b record.Batch) (bool, error) {
		if b.MaxTimestamp() < timestampMs {
			return true, nil
		}
		first, has, err := b.FirstSince(timestampMs, span.From)
		if has {
			found, ok = partlog.TimestampOffset{TimestampMs: first.TimestampMs, Offset: first.Offset, LeaderEpoch: b.LeaderEpoch()}, true
		}
		return !has, err
	})
	return found, ok, err
}

// eachBatch calls f for the batches of a span until it returns false. It skips the leading blocks
// whose timestamps are all below sinceMs.
func (r *Reader) eachBatch(t replica.Tiered, span catalog.Span, sinceMs int64, deadline time.Duration, f func(record.Batch) (more bool, err error)) error {
	x, err := await(r, deadline, func() (*layout.Index, error) { return r.index(t, span.Segment) })
	if err != nil {
		return err
	}
	for i := max(x.BlockSince(sinceMs), x.BlockOf(span.From)); i < x.Blocks(); i++ {
		block, err := await(r, deadline, func() (*layout.Block, error) { return r.block(t, x, i) })
		if err != nil {
			return err
		}
		for j := block.Find(span.From); j < block.Len(); j++ {
			b := block.Batch(j)
			if b.NextOffset() > span.To {
				return nil
			}
			if more, err := f(b); !more || err != nil {
				return err
			}
		}
	}
	return nil
}

// MaxTimestamp implements replica.Remote.
func (r *Reader) MaxTimestamp(t replica.Tiered, upTo, waitMs int64) (int64, error) {
	largest := record.NoTimestamp
	deadline := r.searchDeadline(waitMs)
	l, err := await(r, deadline, func() (catalog.Lineage, error) { return r.lineage(t) })
	if err != nil {
		return largest, err
	}
	var partial []catalog.Span // their segment's largest timestamp may be that of a deleted record
	for span := range l.Spans(t.Log.LogStartOffset(), upTo) {
		if err := r.checkHole(t, span); err != nil {
			return largest, err
		}
		switch {
		case span.Segment == nil:
		case span.From > span.StartOffset || span.To < min(span.EndOffset, upTo):
			partial = append(partial, span)
		default:
			largest = max(largest, span.MaxTimestampMs)
		}
	}
	for _, span := range partial {
		if span.MaxTimestampMs <= largest { // the usual case, which needs no download
			continue
		}
		timestampMs, err := r.maxTimestampOf(t, span, deadline)
		if err != nil {
			return largest, err
		}
		largest = max(largest, timestampMs)
	}
	return largest, nil
}

// maxTimestampOf returns the largest timestamp of a part of a segment. It downloads all of that part
// only if the segment's largest lies outside it.
func (r *Reader) maxTimestampOf(t replica.Tiered, span catalog.Span, deadline time.Duration) (int64, error) {
	if _, inside, err := r.searchSpan(t, span, span.MaxTimestampMs, deadline); inside || err != nil {
		return span.MaxTimestampMs, err
	}
	largest := record.NoTimestamp
	err := r.eachBatch(t, span, record.NoTimestamp, deadline, func(b record.Batch) (bool, error) {
		timestampMs, err := b.MaxTimestampIn(span.From, span.To)
		largest = max(largest, timestampMs)
		return true, err
	})
	return largest, err
}
