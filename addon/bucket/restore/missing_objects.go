package restore

// The part of a repair that lets partitions go on without the remote segments that the store has lost.

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/addon/bucket/backup"
	"sluice/addon/bucket/catalog"
	"sluice/addon/bucket/layout"
	"sluice/addon/bucket/restore/plan"
	"sluice/protocol/topicpartition"
)

// findLostObjects returns, for a repair, all copies of each partition of which the store has lost one.
func (r *run) findLostObjects(ctx context.Context) (map[topicpartition.Key][]plan.Copy, error) {
	listed := r.Tiered.Segments()
	if len(listed) == 0 || !r.Request.Repair {
		return nil, nil
	}
	inventory, err := backup.TakeInventory(ctx, r.Tiered.Store(), "") // the history does not matter here
	if err != nil {
		return nil, err
	}
	copies := map[topicpartition.Key][]plan.Copy{}
	for _, c := range listed {
		if c.State != catalog.Copied {
			continue
		}
		found := plan.Copy{StartOffset: c.StartOffset, EndOffset: c.EndOffset, Stored: inventory[c.ID].Objects >= backup.SegmentObjects}
		// The listing shows the storage class, but not that the store has restored an object for a while.
		found.Archived = inventory[c.ID].Archived && layout.IsLoss(layout.Probe(ctx, r.Tiered.Store(), c))
		copies[c.Key] = append(copies[c.Key], found)
	}
	maps.DeleteFunc(copies, func(_ topicpartition.Key, all []plan.Copy) bool {
		return !slices.ContainsFunc(all, func(c plan.Copy) bool { return !c.Stored || c.Archived })
	})
	return copies, nil
}

// skipLostObjects moves the log start offsets past the lost segments.
func (r *run) skipLostObjects(ctx context.Context) error {
	if len(r.SkipTo) == 0 {
		return nil
	}
	r.progress("giving up the records that the store has lost")
	return retryStep(ctx, func(ctx context.Context) error {
		admin := kadm.NewClient(r.kafka)
		// The response waits for every live replica, but one that needs the lost segments follows only later.
		admin.SetTimeoutMillis(0)
		moved, err := admin.DeleteRecords(ctx, kadmOffsets(r.SkipTo))
		moved.Each(func(p kadm.DeleteRecordsResponse) {
			if err == nil && !errors.Is(p.Err, kerr.RequestTimedOut) {
				err = p.Err
			}
		})
		return err
	})
}
