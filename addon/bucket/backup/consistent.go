package backup

// Groups that are not ahead of the restored records.
//
// A group's offsets say that it has produced the output for everything before them. That output reaches the
// store later than the offsets do, and nothing tells which topics have it. A restore therefore takes the
// offsets from the newest state of whose partitions every record has come back.

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"sluice/addon/bucket/objstore"
	"sluice/internal/units"
	"sluice/protocol/uuid"
)

// A Reach tells for a state's partitions up to which offset their records are back. A partition for which
// it returns false does not count.
type Reach func(t *Topic, index int32) (offset int64, counts bool)

// Rewound is the groups of a state, at offsets that are not ahead of their output.
type Rewound struct {
	Groups []Group
	// Moved has the groups that go back, and Short the partitions for whose sake they do.
	Moved []Move
	Short []string
	// Uncovered names the partitions that lack records of every stored state, so that going back does not help.
	Uncovered []string
}

// A Move says how far a group goes back, over all its partitions. It may count offsets that have expired.
type Move struct {
	Group   string
	Offsets int64
}

// A checkpoint is a state with the partitions that lack some of the records which they had then.
type checkpoint struct {
	*State
	short []string
}

func checkpointOf(state *State, reach Reach) checkpoint {
	c := checkpoint{State: state}
	for i := range state.Topics {
		t := &state.Topics[i]
		if !t.backedUp() { // the operator does without its records
			continue
		}
		for index, end := range state.Ends[t.ID] {
			if offset, counts := reach(t, int32(index)); counts && offset < end.Offset {
				c.short = append(c.short, fmt.Sprintf("%s-%d", t.Name, index))
			}
		}
	}
	return c
}

// Rewind reads the states before the survey's until one has all its records back. reachOf is called once for
// each.
func (s *Survey) Rewind(ctx context.Context, store objstore.Store, reachOf func(*State) Reach) (Rewound, error) {
	if len(s.State.Groups) == 0 || s.NewestOffsets {
		return Rewound{Groups: s.State.Groups}, nil
	}
	checkpoints := []checkpoint{checkpointOf(s.State, reachOf(s.State))}
	for _, e := range s.earlier {
		if last := checkpoints[len(checkpoints)-1]; len(last.short) == 0 && len(last.LostGroups()) == 0 {
			break
		}
		state, err := ReadState(ctx, store, e.Key)
		if permanent(err) {
			continue
		}
		if err != nil {
			return Rewound{}, err
		}
		// Another history has other records at these offsets, and an earlier release has noted no ends.
		if state.History != s.State.History || state.Ends == nil {
			break
		}
		checkpoints = append(checkpoints, checkpointOf(state, reachOf(state)))
	}
	return rewind(checkpoints), nil
}

// rewind takes the checkpoints, the newest first.
func rewind(checkpoints []checkpoint) Rewound {
	newest := checkpoints[0]
	r := Rewound{Uncovered: checkpoints[len(checkpoints)-1].short}
	uncovered := map[string]bool{}
	for _, partition := range r.Uncovered {
		uncovered[partition] = true
	}
	var covered []checkpoint
	short := map[string]bool{}
	for _, c := range checkpoints {
		lacking := slices.DeleteFunc(slices.Clone(c.short), func(partition string) bool { return uncovered[partition] })
		if len(lacking) == 0 {
			covered = append(covered, c)
		}
		for _, partition := range lacking {
			short[partition] = true
		}
	}
	r.Short = slices.Sorted(maps.Keys(short))
	earlier := make([]map[position]Offset, len(covered))
	for _, g := range newest.Groups {
		// The offsets of a lost group are older than its state, whose ends say nothing about them.
		i := max(slices.IndexFunc(covered, func(c checkpoint) bool { return !c.Lost.HasGroup(g.Name) }), 0)
		if earlier[i] == nil {
			earlier[i] = positionsOf(covered[i].State, newest.State)
			maps.Copy(earlier[i], undeletedPositions(covered[i].State, covered[0].State, newest.State))
		}
		r.add(g, earlier[i])
	}
	return r
}

// A position is a group's place in a partition.
type position struct {
	group, topic string
	partition    int32
}

// positionsOf leaves out the offsets in a topic whose name means another one in the newest state.
func positionsOf(state, newest *State) map[position]Offset {
	ids, replaced := map[string]uuid.UUID{}, map[string]bool{}
	for _, t := range newest.Topics {
		ids[t.Name] = t.ID
	}
	for _, t := range state.Topics {
		replaced[t.Name] = t.ID != ids[t.Name]
	}
	positions := map[position]Offset{}
	for _, g := range state.Groups {
		for _, o := range g.Offsets {
			if !replaced[o.Topic] {
				positions[position{g.Name, o.Topic, o.Partition}] = o
			}
		}
	}
	return positions
}

// undeletedPositions returns a later state's offsets in the topics that have returned since an earlier one.
// Otherwise a group that had refused them would go back to offset 0.
func undeletedPositions(earlier, later, newest *State) map[position]Offset {
	returned := map[string]bool{}
	for _, d := range earlier.Deleted {
		if slices.ContainsFunc(later.Topics, func(t Topic) bool { return t.ID == d.ID }) {
			returned[d.Name] = true
		}
	}
	positions := positionsOf(later, newest)
	maps.DeleteFunc(positions, func(p position, _ Offset) bool { return !returned[p.topic] })
	return positions
}

// add lowers a group to its earlier offsets. Where it had none, it may have read any record since.
func (r *Rewound) add(g Group, earlier map[position]Offset) {
	lowered, move := slices.Clone(g.Offsets), Move{Group: g.Name}
	for i, o := range lowered {
		if then := earlier[position{g.Name, o.Topic, o.Partition}]; then.Offset < o.Offset {
			lowered[i].Offset, lowered[i].Metadata = then.Offset, then.Metadata
			move.Offsets += o.Offset - then.Offset
		}
	}
	if move.Offsets > 0 {
		r.Moved = append(r.Moved, move)
	}
	g.Offsets = lowered
	r.Groups = append(r.Groups, g)
}

// Describe adds the result to a report, for the groups that are restored.
func (r Rewound) Describe(report *Report, restored func(group string) bool) {
	var moved []string
	for _, m := range slices.SortedStableFunc(slices.Values(r.Moved), func(a, b Move) int { return cmp.Compare(b.Offsets, a.Offsets) }) {
		if restored(m.Group) {
			moved = append(moved, m.Group+" by up to "+units.Count(m.Offsets, "offset"))
		}
	}
	if len(moved) > 0 {
		report.Notes = append(report.Notes, fmt.Sprintf("without --newest-offsets, these groups go back and repeat work, because lost records of %s may be their output: %s",
			units.Some(r.Short, 3), strings.Join(moved, ", ")))
	}
	if len(r.Uncovered) > 0 && slices.ContainsFunc(r.Groups, func(g Group) bool { return restored(g.Name) }) {
		report.Lose("a group that has produced to %s does not produce the lost records again: "+
			"no stored state is older than they are", Some(r.Uncovered))
	}
}

// maxNamed is the number of names that a message about a backup or a restore lists.
const maxNamed = 10

// Some lists the first few of many names.
func Some(names []string) string { return units.Some(names, maxNamed) }

// StableEnd returns the offset below which no transaction is open. A restore aborts those that are, although
// their offsets may have been committed.
func (h *Head) StableEnd() int64 {
	end := h.EndOffset
	for _, p := range h.Open {
		end = min(end, p.CurrentTxnFirstOffset)
	}
	return end
}

// rewindGroups fits the groups to the records that the store has.
func (s *Survey) rewindGroups(ctx context.Context, store objstore.Store) (err error) {
	topics := map[uuid.UUID]*Recoverable{}
	for _, t := range s.Topics {
		topics[t.ID] = t
	}
	reach := func(t *Topic, index int32) (int64, bool) {
		restored := topics[t.ID]
		if restored == nil || !restored.backedUp() {
			return 0, false
		}
		if h := restored.Heads[index]; h != nil {
			return h.StableEnd(), true
		}
		return 0, true
	}
	s.rewound, err = s.Rewind(ctx, store, func(*State) Reach { return reach })
	return err
}
