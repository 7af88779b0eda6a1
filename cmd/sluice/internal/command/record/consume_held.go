package record

import (
	"context"
	"fmt"
	"time"

	"sluice/client/offsets"
	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/internal/retry"
	"sluice/protocol/topicpartition"
)

// heldProbes are frequent at first, when a user is watching.
var heldProbes = retry.Policy{First: 500 * time.Millisecond, Max: 5 * time.Second}

// reportOpenTransaction sends at most one warning, when a transaction has held back records from one probe
// to the next. A reader of committed records would otherwise seem to hang. It ends with ctx.
func reportOpenTransaction(ctx context.Context, c *connect.Client, remaining *remaining, warning chan<- string) {
	var before map[topicpartition.Name]int64
	for probe := range heldProbes.Loop(ctx) {
		if probe == 1 { // most commands end before the first pause does
			continue
		}
		now := heldAt(ctx, c, remaining)
		for at, offset := range now {
			if earlier, was := before[at]; was && earlier == offset {
				warning <- fmt.Sprintf("waiting for the open transaction at offset %d of %s: "+
					"see `sluice transaction list --open`, or give --read-uncommitted to read on", offset, at)
				return
			}
		}
		before = now
	}
}

// heldAt returns the last stable offset of each partition that has wanted records beyond it. It returns
// none after a failure, which the consume loop reports if it matters.
func heldAt(ctx context.Context, c *connect.Client, remaining *remaining) map[topicpartition.Name]int64 {
	ctx, cancel := c.Bound(ctx)
	defer cancel()
	limits, selection := remaining.limits(), offsets.Selection{}
	for at := range limits {
		selection[at.Topic] = append(selection[at.Topic], at.Partition)
	}
	if len(selection) == 0 {
		return nil
	}
	// The ends come first, so that a record written in between does not look held back.
	ends, _ := offsets.Select(ctx, c.Client, selection, offsets.HighWatermark)
	stable, err := offsets.Select(ctx, c.Client, selection, offsets.LastStableOffset)
	held := map[topicpartition.Name]int64{}
	for at, limit := range limits {
		if offset := stable[at.Topic][at.Partition].End; err == nil && offset < min(limit, ends[at.Topic][at.Partition].End) {
			held[at] = offset
		}
	}
	return held
}
