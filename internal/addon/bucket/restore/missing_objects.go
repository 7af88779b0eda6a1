package restore

// The part of a repair that lets partitions go on without the remote segments that the store has lost.

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/internal/addon/bucket/backup"
	"sluice/internal/addon/bucket/catalog"
	"sluice/internal/addon/bucket/layout"
	"sluice/internal/addon/bucket/restore/plan"
	"sluice/internal/addon/bucket/term"
	"sluice/internal/client/logread"
)

// findLostObjects reads in this order, so that no upload or deletion in between looks like a loss:
//
//  1. The catalog, whose copies were finished before the listing.
//  2. The store.
//  3. The start offsets, which move before a segment is deleted.
func (r *run) findLostObjects(ctx context.Context) error {
	listed := r.Tiered.Segments()
	if len(listed) == 0 {
		return nil
	}
	newest, err := term.Newest(ctx, r.Tiered.Store())
	if err != nil {
		return err
	}
	inventory, err := backup.TakeInventory(ctx, r.Tiered.Store(), newest.History)
	if err != nil {
		return err
	}
	copies, harmed := map[catalog.Key][]plan.Copy{}, map[string]bool{}
	for _, c := range listed {
		if c.State != catalog.Copied {
			continue
		}
		found := plan.Copy{StartOffset: c.StartOffset, EndOffset: c.EndOffset, Stored: inventory[c.ID].Objects >= backup.SegmentObjects}
		// The listing shows the storage class, but not that the store has restored an object for a while.
		found.Archived = inventory[c.ID].Archived && layout.IsLoss(layout.Probe(ctx, r.Tiered.Store(), c))
		copies[c.Key] = append(copies[c.Key], found)
		if !found.Stored || found.Archived {
			harmed[c.Topic] = true
		}
	}
	led, offsets, err := r.awaitOffsets(ctx, slices.Sorted(maps.Keys(harmed)), logread.Earliest, logread.EarliestLocal)
	if err != nil {
		return fmt.Errorf("the store has lost segments, and %w", err)
	}
	for _, p := range led {
		start, localStart := offsets[logread.Earliest][p.key()], offsets[logread.EarliestLocal][p.key()]
		r.reportUnreadable(p, start, plan.FindUnreadable(copies[p.key()], start, localStart))
	}
	return nil
}

func (r *run) reportUnreadable(p ledPartition, logStartOffset int64, u plan.Unreadable) {
	name := fmt.Sprintf("%s-%d", p.topic.Name, p.index)
	if u.Stops {
		r.report.Unreadable = append(r.report.Unreadable, fmt.Sprintf("%s, from offset %d on", name, u.StopOffset))
	}
	if u.SkipTo == 0 {
		return
	}
	r.repair.skipTo.AddOffset(p.topic.Name, p.index, u.SkipTo, -1)
	r.report.Missing = append(r.report.Missing, backup.Missing{Kind: backup.MissingObjects, Topic: p.topic.Name, Detail: "the oldest remote segments of " + name})
	r.report.Harm(fmt.Sprintf("offsets %d to %d of %s, which only the store's lost segments had", logStartOffset, u.SkipTo-1, name))
}

// skipLostObjects moves the log start offsets past the lost segments.
func (r *run) skipLostObjects(ctx context.Context) error {
	if len(r.repair.skipTo) == 0 {
		return nil
	}
	r.progress("giving up the records that the store has lost")
	return retryStep(ctx, func(ctx context.Context) error {
		admin := kadm.NewClient(r.kafka)
		// The response waits for every live replica, but one that needs the lost segments follows only later.
		admin.SetTimeoutMillis(0)
		moved, err := admin.DeleteRecords(ctx, r.repair.skipTo)
		moved.Each(func(p kadm.DeleteRecordsResponse) {
			if err == nil && !errors.Is(p.Err, kerr.RequestTimedOut) {
				err = p.Err
			}
		})
		return err
	})
}
