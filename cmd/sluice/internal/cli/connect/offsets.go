package connect

import (
	"context"

	"sluice/client/offsets"
)

// Range is the start (inclusive) and end (exclusive) offset of a partition.
type Range = offsets.Range

// Ranges returns each partition's current offsets. With committed, End is the last stable offset.
func (c *Client) Ranges(ctx context.Context, committed bool, topics ...string) (map[string]map[int32]Range, error) {
	ctx, cancel := c.Bound(ctx)
	defer cancel()
	selection := offsets.Selection{}
	for _, topic := range topics {
		selection[topic] = nil
	}
	isolation := offsets.HighWatermark
	if committed {
		isolation = offsets.LastStableOffset
	}
	ranges, err := offsets.Select(ctx, c.Client, selection, isolation)
	return ranges, Failure(c, err)
}

// Resolve turns a position into an offset for each partition of ranges. Out-of-range offsets are
// clamped.
func (c *Client) Resolve(ctx context.Context, p Position, ranges map[string]map[int32]Range) (map[string]map[int32]int64, error) {
	resolved, err := p.Resolve(ctx, c.Client, ranges)
	return resolved, Failure(c, err)
}
