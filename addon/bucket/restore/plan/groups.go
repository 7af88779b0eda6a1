package plan

// Groups whose internal topic has lost records. An offset that is gone was deleted on purpose only if the
// log that held it is intact.

import (
	"cmp"
	"maps"
	"slices"

	"sluice/addon/bucket/backup"
	"sluice/protocol/topicpartition"
)

// GroupView compares the groups of a stored state with the cluster's.
type GroupView struct {
	Stored []backup.Group
	Lost   []backup.LostGroup // of the stored state
	Live   []backup.Group
	// Truncated reports whether a log that holds an offset has lost records since the stored state.
	Truncated func(backup.Group, backup.Offset) bool
	// SameTopic reports whether a name still means the topic that it did in the stored state.
	SameTopic func(name string) bool
}

// Merge returns the cluster's groups with the offsets that they have lost, and which groups those are. Both
// are sorted by name.
func (v GroupView) Merge() (groups []backup.Group, lost []backup.LostGroup) {
	merged, wasLost := map[string]backup.Group{}, map[string]backup.LostGroup{}
	for _, g := range v.Live {
		merged[g.Name] = g
	}
	for _, l := range v.Lost {
		wasLost[l.Name] = l
	}
	for _, g := range v.Stored {
		live, exists := merged[g.Name]
		if exists && live.Share != g.Share { // another kind of group has taken the name
			continue
		}
		before, pending := wasLost[g.Name]
		deletedSince := before.Exists && !exists
		g.Offsets = slices.DeleteFunc(slices.Clone(g.Offsets), func(o backup.Offset) bool {
			gone := pending && !deletedSince || v.Truncated(g, o)
			return !gone || !v.SameTopic(o.Topic)
		})
		if ahead := Ahead(g.Offsets, live.Offsets); len(ahead) > 0 {
			g.Offsets = overlay(live.Offsets, ahead)
			merged[g.Name] = g
			lost = append(lost, backup.LostGroup{Name: g.Name, Exists: exists})
		}
	}
	slices.SortFunc(lost, func(a, b backup.LostGroup) int { return cmp.Compare(a.Name, b.Name) })
	return slices.SortedFunc(maps.Values(merged), func(a, b backup.Group) int { return cmp.Compare(a.Name, b.Name) }), lost
}

func byName(offsets []backup.Offset) map[topicpartition.Name]backup.Offset {
	found := map[topicpartition.Name]backup.Offset{}
	for _, o := range offsets {
		found[topicpartition.Of(o.Topic, o.Partition)] = o
	}
	return found
}

// Ahead returns the wanted offsets that a group lacks or has lower. Any other would set the group back.
func Ahead(wanted, live []backup.Offset) []backup.Offset {
	has := byName(live)
	return slices.DeleteFunc(slices.Clone(wanted), func(o backup.Offset) bool {
		found, exists := has[topicpartition.Of(o.Topic, o.Partition)]
		return exists && found.Offset >= o.Offset
	})
}

// Lacking returns the wanted offsets in whose partitions a group has none.
func Lacking(wanted, live []backup.Offset) []backup.Offset {
	has := byName(live)
	return slices.DeleteFunc(slices.Clone(wanted), func(o backup.Offset) bool {
		_, exists := has[topicpartition.Of(o.Topic, o.Partition)]
		return exists
	})
}

func overlay(offsets, changes []backup.Offset) []backup.Offset {
	return slices.SortedFunc(maps.Values(byName(slices.Concat(offsets, changes))), backup.Offset.Compare)
}
