package offsets

// An offset need not hold a record: it may be a transaction's marker, aborted, or compacted away. No
// request counts records, so the last N are found by reading them.

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/protocol/topicpartition"
)

const maxWindowOffsets = 1 << 20 // bounds the offsets that one count holds in memory

// startsOfLast returns, for each partition, the offset from which it has n records.
func startsOfLast(ctx context.Context, cl *kgo.Client, ranges Ranges, n int64, view View) (Position, error) {
	dense := denseEnds(ctx, cl, ranges, n, view)
	return findByReading(ctx, cl, ranges, "count its last records", func(ctx context.Context, p reader, r Range) (int64, error) {
		if dense[topicpartition.Of(p.leaders.Name, p.partition)] {
			return r.End - n, nil
		}
		return startOfLast(r, n, func(window Range) ([]int64, error) { return recordOffsets(ctx, p, window, view) })
	})
}

// startOfLast goes back from the end in growing windows. list returns the offsets of a window's records.
func startOfLast(r Range, n int64, list func(window Range) ([]int64, error)) (int64, error) {
	if n == 0 {
		return r.End, nil
	}
	size := min(n, maxWindowOffsets)
	for r.End-r.Start > n { // otherwise every record that is left is among the last n
		window := Range{max(r.Start, r.End-size), r.End}
		offsets, err := list(window)
		if err != nil {
			return 0, err
		}
		count := int64(len(offsets))
		if count >= n {
			return offsets[count-n], nil
		}
		n -= count
		r.End = window.Start
		size = min(2*size, maxWindowOffsets)
	}
	return r.Start, nil
}

func recordOffsets(ctx context.Context, p reader, window Range, view View) (offsets []int64, _ error) {
	for window.Start < window.End {
		records, next, err := p.read(ctx, window.Start, maxFetchBytes, view)
		if errors.Is(err, errOpenTransaction) { // no later record counts
			break
		}
		if err != nil {
			return nil, err
		}
		for _, r := range records {
			if r.Offset < window.End {
				offsets = append(offsets, r.Offset)
			}
		}
		window.Start = next
	}
	return offsets, nil
}
