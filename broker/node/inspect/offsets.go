package inspect

import (
	"context"
	"maps"
	"slices"

	"sluice/broker/coordinator/group"
)

// offsetsPerLook is how many offsets are copied before a coordinator's partition serves its clients
// again. A group is never split.
const offsetsPerLook = 2048

func (n *Node) lookAtGroups(partition int32, f func(*group.Machine)) error {
	ctx, cancel := context.WithTimeout(context.Background(), walkTimeout)
	defer cancel()
	return n.Groups.Look(ctx, partition, f)
}

// visitOffsets passes the offsets of groups of one partition to visit, until that returns false.
// The slice is valid only during the call. A group that is gone has no offsets.
func (n *Node) visitOffsets(partition int32, ids []string, visit func(id string, offsets []group.Progress) (more bool)) error {
	var copied []group.Progress
	for len(ids) > 0 {
		copied = copied[:0]
		taken := len(ids) // all are gone if the partition has been unloaded
		err := n.lookAtGroups(partition, func(m *group.Machine) {
			for taken = 0; taken < len(ids) && len(copied) < offsetsPerLook; taken++ {
				copied = slices.AppendSeq(copied, m.ProgressOf(ids[taken]))
			}
		})
		if err != nil {
			return err
		}
		rest := copied
		for _, id := range ids[:taken] {
			own := 0
			for own < len(rest) && rest[own].Group == id {
				own++
			}
			if !visit(id, rest[:own]) {
				return nil
			}
			rest = rest[own:]
		}
		ids = ids[taken:]
	}
	return nil
}

// allOffsets yields the committed offsets of the groups that this broker coordinates. It leaves out
// abandoned groups, whose lag would keep alerts firing and crowd out the series of the others.
func (n *Node) allOffsets(yield func(group.Progress) bool) {
	more := true
	visit := func(_ string, offsets []group.Progress) bool {
		for i := 0; more && i < len(offsets); i++ {
			more = yield(offsets[i])
		}
		return more
	}
	for _, partition := range n.Groups.Partitions() {
		var ids []string
		err := n.lookAtGroups(partition, func(m *group.Machine) {
			for id := range m.OffsetVersions() {
				if !m.IsIdle(n.Clock.NowMs(), id) {
					ids = append(ids, id)
				}
			}
		})
		if err == nil {
			slices.Sort(ids) // so that a limit leaves out the same offsets in each scrape
			err = n.visitOffsets(partition, ids, visit)
		}
		if err != nil {
			n.warnIncomplete(group.Topic, err)
			return
		}
		if !more {
			return
		}
	}
}

// An OffsetFeed reports the groups whose committed offsets change. It is for one goroutine.
type OffsetFeed struct {
	node     *Node
	reported map[int32]offsetVersions // by partition of the offsets topic
}

// offsetVersions identifies the offsets of a partition. The zero value is that of an inactive one.
type offsetVersions struct {
	machine *group.Machine // only compared: each load has a new one, whose versions start again
	version uint64
	groups  map[string]uint64
}

// NewOffsetFeed returns a feed that has reported nothing.
func (n *Node) NewOffsetFeed() *OffsetFeed {
	return &OffsetFeed{node: n, reported: map[int32]offsetVersions{}}
}

// Changes visits the groups whose offsets have changed since the last call or, with all, every
// group. One that has left this broker has no offsets. The slice is valid only during the visit.
func (f *OffsetFeed) Changes(all bool, visit func(id string, offsets []group.Progress)) {
	partitions := slices.AppendSeq(f.node.Groups.Partitions(), maps.Keys(f.reported))
	slices.Sort(partitions)
	if all {
		for partition, versions := range f.reported {
			versions.machine = nil // as after a load; this also outlasts a failure below
			f.reported[partition] = versions
		}
	}
	for _, partition := range slices.Compact(partitions) {
		if err := f.changesIn(partition, visit); err != nil {
			f.node.warnIncomplete(group.Topic, err)
			return
		}
	}
}

func (f *OffsetFeed) changesIn(partition int32, visit func(id string, offsets []group.Progress)) error {
	var now offsetVersions
	before, unchanged := f.reported[partition], false
	err := f.node.lookAtGroups(partition, func(m *group.Machine) {
		unchanged = m == before.machine && m.OffsetsVersion() == before.version
		if !unchanged {
			now = offsetVersions{m, m.OffsetsVersion(), maps.Collect(m.OffsetVersions())}
		}
	})
	if err != nil || unchanged {
		return err
	}
	err = f.node.visitOffsets(partition, now.changedSince(before), func(id string, offsets []group.Progress) bool {
		visit(id, offsets)
		return true
	})
	if err != nil {
		return err
	}
	f.reported[partition] = now
	if now.machine == nil {
		delete(f.reported, partition)
	}
	return nil
}

// changedSince returns the groups that are new, changed or gone.
func (v offsetVersions) changedSince(before offsetVersions) (ids []string) {
	for id, version := range v.groups {
		if v.machine != before.machine || version != before.groups[id] {
			ids = append(ids, id)
		}
	}
	for id := range before.groups {
		if _, stays := v.groups[id]; !stays {
			ids = append(ids, id)
		}
	}
	return ids
}
