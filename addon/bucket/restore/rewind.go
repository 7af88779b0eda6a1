package restore

// How far the groups go back whose offsets the internal topics have lost.

import (
	"context"
	"iter"
	"maps"
	"slices"

	"sluice/addon/bucket/backup"
	"sluice/protocol/topicpartition"
	"sluice/protocol/uuid"
	"sluice/replication/metadata"
)

// topicsOf returns those of a state's topics that exist.
func topicsOf(state *backup.State, image *metadata.Image) iter.Seq[*metadata.Topic] {
	var names []string
	for _, t := range state.Topics {
		names = append(names, t.Name)
	}
	return existing(image, names...)
}

// restoredEnds returns up to which offset the run brings back the committed records of each partition.
func (r *run) restoredEnds() partitionOffsets {
	ends := partitionOffsets{}
	for _, t := range r.Store.Topics {
		for _, h := range t.Heads {
			if !r.Intact[h] {
				ends[keyOf(h)] = h.StableEnd()
			}
		}
	}
	return ends
}

// rewind fits the state's groups to the records that the cluster has after the run. surviving is as
// Service.surviving at that time.
func (r *run) rewind(ctx context.Context, surviving func(map[uuid.UUID][]backup.LogEnd) partitionOffsets) (backup.Rewound, error) {
	restored := r.restoredEnds()
	return r.Store.Rewind(ctx, r.Tiered.Store(), func(earlier *backup.State) backup.Reach {
		offsets := surviving(earlier.Ends)
		return func(t *backup.Topic, index int32) (int64, bool) {
			k := topicpartition.Key{TopicID: t.ID, Index: index}
			offset, known := offsets[k]
			if end, isRestored := restored[k]; isRestored {
				offset = min(offset, end)
			}
			return offset, known
		}
	})
}

// foreseeRewind tells in a dry run what lostGroups will do, once the offline partitions have leaders.
func (r *run) foreseeRewind(ctx context.Context) error {
	groups := map[string]bool{}
	for _, name := range append(r.Lost.GroupNames(), r.Lost.UncheckedGroups...) {
		groups[name] = true
	}
	if len(groups) == 0 || !r.Request.DryRun { // spares a healthy cluster the reading of earlier states
		return nil
	}
	topics := topicsOf(r.Store.State, r.Image())
	expected := partitionOffsets{}
	for t := range topics {
		for _, p := range r.Partitions[t.ID] {
			if p.Offline && p.Best.Log != nil {
				expected[keyOf(p.Head)] = p.Best.Log.EndOffset
			}
		}
	}
	maps.Copy(expected, r.restoredEnds())
	rewound, err := r.rewind(ctx, func(ends map[uuid.UUID][]backup.LogEnd) partitionOffsets {
		offsets := r.surviving(ctx, topics, ends)
		maps.Copy(offsets, expected)
		return offsets
	})
	r.noteRewind(rewound, groups)
	return err
}

// noteRewind adds no losses, because a dry run can only estimate them.
func (r *run) noteRewind(rewound backup.Rewound, groups map[string]bool) {
	said := backup.NewReport()
	rewound.Describe(said, func(group string) bool { return groups[group] })
	r.Report.Notes = slices.Concat(r.Report.Notes, said.Notes, said.Losses)
}
