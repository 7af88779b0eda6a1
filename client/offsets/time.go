package offsets

// ListOffsets finds a time also in aborted records and in a transaction's marker, which has the time of
// the commit. If the records carry the earlier times of their events, the offset that it names can lie
// far before the first record of that time. A reader therefore goes on from there to that record.

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	// The first record is usually the right one, so the reads start small.
	firstTimeWindow     = 4
	fetchBytesPerOffset = 1 << 10
	maxTimeWindow       = maxFetchBytes / fetchBytesPerOffset
)

// FirstAtTime returns the offset of the first record in r whose timestamp is at least unixMs, or r.End.
// read returns some records from the start of a window, and the offset at which to continue.
func FirstAtTime(r Range, unixMs int64, read func(window Range) (records []*kgo.Record, next int64, err error)) (int64, error) {
	for size := int64(firstTimeWindow); r.Start < r.End; size = min(2*size, maxTimeWindow) {
		records, next, err := read(Range{r.Start, min(r.Start+size, r.End)})
		if err != nil {
			return 0, err
		}
		for _, record := range records {
			if record.Timestamp.UnixMilli() >= unixMs {
				return min(record.Offset, r.End), nil
			}
		}
		if next <= r.Start { // the loop would not end, and a later offset could skip records
			return 0, errNoRecords
		}
		r.Start = next
	}
	return r.End, nil
}

// timed turns a time into the offsets of the first records of that time that the view sees.
func (p Position) timed(ctx context.Context, cl *kgo.Client, ranges Ranges, view View) (Position, error) {
	if p.kind != atTime {
		return p, nil
	}
	listed, err := p.locate(ctx, cl, ranges)
	if err != nil {
		return p, err
	}
	return findByReading(ctx, cl, ranges, "find a time", func(ctx context.Context, from reader, r Range) (int64, error) {
		r.Start = listed[from.leaders.Name][from.partition]
		view := view
		return FirstAtTime(r, p.n, func(window Range) ([]*kgo.Record, int64, error) {
			maxBytes := int32(window.End-window.Start) * fetchBytesPerOffset
			records, next, err := from.read(ctx, window.Start, maxBytes, view)
			if errors.Is(err, errOpenTransaction) { // it may commit, so its records count
				view = Uncommitted
				return from.read(ctx, window.Start, maxBytes, view)
			}
			return records, next, err
		})
	})
}
