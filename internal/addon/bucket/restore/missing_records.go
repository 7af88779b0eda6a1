package restore

// What a repair brings back in the topics that the cluster has. Nothing here changes the cluster.

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"golang.org/x/sync/errgroup"

	"sluice/internal/addon/bucket/backup"
	"sluice/internal/addon/bucket/restore/logplan"
	"sluice/protocol/uuid"
	"sluice/replication/metadata"
)

// lostRecords is what the cluster's topics lack, and the store has.
type lostRecords struct {
	missing []backup.Missing // of the kinds MissingRecords and MissingCatalog
	// damage needs the operator's consent. It also names the records that no repair can bring back, because
	// their offsets have been taken.
	damage []string
	topics map[uuid.UUID]bool // those of missing
}

// findLostRecords compares the survey's topics that exist with the store. Afterwards, r.topics leaves alone
// those of their partitions that lack nothing, have diverged or are a mirror's. It waits for no leader.
func (r *run) findLostRecords(ctx context.Context) (lostRecords, error) {
	views := r.look(ctx, allHeads(r.survey.Topics...)...)
	catalogOf := r.Tiered.ReadCatalog(ctx)
	all, ctx := errgroup.WithContext(ctx)
	all.SetLimit(backup.Parallel)
	for _, v := range views {
		all.Go(func() error {
			if err := r.compareContent(ctx, v); err != nil {
				return fmt.Errorf("compare %s with the store: %w", v.head.Name(), err)
			}
			return nil
		})
	}
	if err := all.Wait(); err != nil {
		return lostRecords{}, err
	}
	lost := lostRecords{topics: map[uuid.UUID]bool{}}
	r.intact = map[*backup.Head]bool{}
	var mirrored []string
	for _, v := range views {
		f, h := v.Assess(), v.head
		// The store may have the records of a drill, and the markers of open transactions come from the source.
		if markOf(r.Image(), h.Topic.Name).Mirror != "" && (f.Relation != logplan.Holds || f.Abort) {
			r.intact[h] = true
			if f.Relation == logplan.Behind && (v.Leader == metadata.NoBroker || h.Copy != nil && h.Copy.Behind) {
				mirrored = append(mirrored, h.Name())
			}
			continue
		}
		repaired := lost.addRecords(h, f)
		if l := f.Best.Log; f.Relation == logplan.Holds && catalogOf.Lacks(h.Segments, l.StartOffset, l.LocalStartOffset) {
			lost.add(h, backup.Missing{Kind: backup.MissingCatalog, Detail: "the list of the remote segments of topic " + h.Topic.Name})
			repaired = true
		}
		r.intact[h] = !repaired
	}
	r.noteMirrored(mirrored)
	return lost, nil
}

// allHeads returns the heads of some topics, in the order of the topics and their partitions.
func allHeads(topics ...*backup.Recoverable) (heads []*backup.Head) {
	for _, t := range topics {
		for _, index := range slices.Sorted(maps.Keys(t.Heads)) {
			heads = append(heads, t.Heads[index])
		}
	}
	return heads
}

func (l *lostRecords) add(h *backup.Head, m backup.Missing) {
	m.Topic = h.Topic.Name
	listed := m.Kind == backup.MissingCatalog && l.topics[h.Topic.ID] && slices.Contains(l.missing, m)
	if !listed {
		l.missing = append(l.missing, m)
	}
	l.topics[h.Topic.ID] = true
}

// addRecords reports whether a repair changes the partition's log.
func (l *lostRecords) addRecords(h *backup.Head, f logplan.Finding) bool {
	var detail string
	offsets := fmt.Sprintf("offsets %d to %d of %s", f.From, h.EndOffset-1, h.Name())
	switch {
	case f.Relation == logplan.Diverged && f.From < h.EndOffset:
		l.damage = append(l.damage, offsets+" stay only in the store, because the partition has been written to since it lost records")
		return false
	case f.Abort:
		detail = "the end of the open transactions of " + h.Name()
	case f.Relation != logplan.Behind:
		return false
	case f.From < h.EndOffset:
		detail = offsets
	default:
		detail = fmt.Sprintf("the end offset %d of %s", h.EndOffset, h.Name())
	}
	l.add(h, backup.Missing{Kind: backup.MissingRecords, Partition: h.Index, Detail: detail})
	if len(f.Absent) > 0 {
		l.damage = append(l.damage, fmt.Sprintf("%s: any records from offset %d on that only %s has", h.Name(), h.EndOffset, brokerNames(f.Absent)))
	}
	return true
}
