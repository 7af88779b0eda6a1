package mirroring

// The offsets of consumer, streams and share groups.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"go.uber.org/zap"

	"sluice/addon/mirror/plan"
	"sluice/addon/mirror/status"
	"sluice/client/offsets"
	"sluice/internal/units"
	"sluice/protocol/ext/queuewire"
	"sluice/protocol/topicpartition"
)

// copyGroups gives the groups the source's offsets. last means that the stop follows.
func (p *pass) copyGroups(ctx context.Context, last bool) error {
	topics := p.copying()
	if len(topics) == 0 {
		return nil
	}
	there, unread := p.sourceGroups(ctx)
	theirs := p.wantedPositions(there, topics)
	groups := slices.SortedFunc(maps.Keys(theirs), plan.Group.Compare)
	p.rememberTopics(namesOf(topics), unread == nil) // needs the offsets that rememberGroups replaces
	seenBefore := p.memory.seen
	p.rememberGroups(ctx, there, theirs)
	p.dropDeletedQueues(ctx, seenBefore)
	var unstarted []plan.Group
	if unread == nil { // a group that has failed would pass for one without offsets
		unstarted, unread = p.unstartedQueues(ctx, there, namesOf(topics))
	}
	if len(groups)+len(unstarted)+len(p.stored.Behind) == 0 {
		return atSource(unread)
	}
	p.addFinished(ctx, theirs)
	logs, err := p.advanceCheckpoints(ctx, theirs, topics)
	if err != nil {
		return err
	}
	here := newClusterGroups()
	unreadHere := here.read(ctx, p.local, groups)
	// A group that has failed would pass for one without offsets.
	groups = slices.DeleteFunc(groups, func(g plan.Group) bool { return here.positions[g] == nil })
	// A supervisor that has been replaced must not move the groups of clients that have switched over.
	stored, err := p.store.readMirror(ctx)
	if err != nil || stored.Switch != nil || len(stored.Moved) != len(p.stored.Moved) {
		return err
	}
	moved := stored.movedGroups()
	if err := p.copyQueueSettings(ctx, slices.DeleteFunc(slices.Concat(groups, unstarted), func(g plan.Group) bool { return moved[g.Name] })); err != nil {
		return err
	}
	began := p.o.Clock.Elapsed()
	for _, g := range groups {
		v := plan.GroupView{Group: g, Source: theirs[g], Local: here.positions[g], Moved: moved[g.Name]}
		v.Safe, v.Last = p.memory.checkpoints.Released.Positions[g], p.memory.written[g].Positions
		if p.scope.Goal.Drains() && p.memory.complete && !p.memory.activeThere[g.Name] {
			v.Drained = p.scope.Has
		}
		if last {
			v.Final = p.scope.Has
		}
		p.copyGroup(ctx, v, logs)
	}
	p.spared += p.o.Clock.Elapsed() - began
	return cmp.Or(unreadHere, atSource(unread))
}

// sourceGroups is readGroups for the source. A group that it lists but denies has offsets that may be needed.
func (p *pass) sourceGroups(ctx context.Context) (clusterGroups, error) {
	there, err := readGroups(ctx, p.source)
	moved := p.stored.movedGroups()
	var denied []string
	for _, g := range slices.SortedFunc(maps.Keys(there.denied), plan.Group.Compare) {
		if !p.excludes(g.Name) && !moved[g.Name] {
			denied = append(denied, g.Name)
		}
	}
	if err == nil && len(denied) > 0 {
		err = fmt.Errorf("group %s: %w (--exclude-groups leaves out a group that does not move)", strings.Join(units.FirstOf(denied, 5), ", "), kerr.GroupAuthorizationFailed)
	}
	return there, err
}

// wantedPositions returns the positions in the topics, of the groups that have any and are not excluded.
func (p *pass) wantedPositions(there clusterGroups, topics []markedTopic) map[plan.Group]plan.Positions {
	names := namesOf(topics)
	wanted := map[plan.Group]plan.Positions{}
	for g, all := range there.positions {
		if found := within(all, sortedSet(names)); len(found) > 0 && !p.excludes(g.Name) {
			wanted[g] = found
		}
	}
	return wanted
}

// unstartedQueues returns the source's queues that have no offsets, and so stand for those of the
// sorted topics that have their names. Only their settings define them.
func (p *pass) unstartedQueues(ctx context.Context, there clusterGroups, topics []string) (queues []plan.Group, _ error) {
	listed, err := kadm.NewClient(p.source).ListGroupsByType(ctx, []string{"share", queuewire.GroupType})
	for _, name := range topics {
		g := plan.Group{Name: name, Share: listed[name].ProtocolType == "share"} // an old source ignores the filter
		if g.Share && len(there.positions[g]) == 0 && !p.excludes(name) {
			queues = append(queues, g)
		}
	}
	return queues, err
}

// sortedSet returns the test for the members of a sorted list.
func sortedSet(names []string) func(string) bool {
	return func(name string) bool {
		_, found := slices.BinarySearch(names, name)
		return found
	}
}

// rememberGroups keeps a group that the source no longer lists until the source, asked by name, shows that it
// is deleted. The source also leaves out the groups that the login may no longer describe.
func (p *pass) rememberGroups(ctx context.Context, there clusterGroups, wanted map[plan.Group]plan.Positions) {
	seen := maps.Clone(wanted)
	var unlisted []plan.Group
	for g := range p.memory.seen {
		if _, shown := there.positions[g]; !shown {
			unlisted = append(unlisted, g)
		}
	}
	named := newClusterGroups()
	_ = named.read(ctx, p.source, unlisted) // a group that fails stays
	for _, g := range unlisted {
		if _, shown := named.positions[g]; !shown {
			seen[g] = p.memory.seen[g]
		}
	}
	maps.DeleteFunc(p.memory.written, func(g plan.Group, _ plan.LastCopy) bool {
		_, shown := there.positions[g] // its topics may have switched over for a drill
		return seen[g] == nil && !shown
	})
	p.memory.groups = len(wanted)
	p.memory.seen = seen
}

// advanceCheckpoints takes a checkpoint of positions that have just been read, and returns the local logs.
func (p *pass) advanceCheckpoints(ctx context.Context, positions map[plan.Group]plan.Positions, topics []markedTopic) (plan.Logs, error) {
	newest := plan.Checkpoint{At: p.o.Clock.Elapsed(), Positions: positions, Ends: p.sourceEnds(ctx)}
	logs := p.localLogs(ctx, topics)
	p.memory.checkpoints.Advance(newest, logs)
	released := p.memory.checkpoints.Released
	if released.Positions == nil { // the groups still have the offsets to which the stored list belongs
		return logs, nil
	}
	p.memory.fallback.Advance(released, logs)
	behind := released.Behind(logs)
	if len(behind) > 0 {
		p.note("group offsets are ahead of the records or the open transactions in %s, which may hold the groups' output", units.Some(behind, 10))
	}
	if slices.Equal(behind, p.stored.Behind) {
		return logs, nil
	}
	// The list precedes the offsets. After a restart without the source, no pass could find it again.
	_, err := p.store.updateMirror(ctx, func(m *storedMirror) { m.Behind = behind })
	return logs, err
}

// sourceEnds returns the ends of the partitions that group offsets wait for, or -1 where they are unknown.
func (p *pass) sourceEnds(ctx context.Context) map[topicpartition.Name]int64 {
	ends := map[topicpartition.Name]int64{}
	var shown []string
	for _, t := range p.topics {
		original, err := p.view.original(t.Name, t.mark)
		if p.stored.hasMoved(t.Name) || err != nil && conditionOf(err).State == status.Deleted {
			continue
		}
		count := len(t.Partitions)
		if err == nil {
			shown = append(shown, t.Name)
			count = len(original.Partitions)
		}
		for index := range int32(count) {
			ends[topicpartition.Of(t.Name, index)] = -1
		}
	}
	for _, name := range p.memory.uncopied { // a topic that is about to be copied may have output too
		ends[topicpartition.Name{Topic: name}] = -1
	}
	listed, _ := kadm.NewClient(p.source).ListEndOffsets(ctx, shown...) // the partitions report a failure
	listed.Each(func(o kadm.ListedOffset) {
		if o.Err == nil {
			ends[topicpartition.Of(o.Topic, o.Partition)] = o.Offset
		}
	})
	return ends
}

// localLogs leaves out the partitions that fail. Those report it, and a later pass makes up for it.
func (p *pass) localLogs(ctx context.Context, topics []markedTopic) plan.Logs {
	logs := plan.Logs{}
	if len(topics) == 0 {
		return logs
	}
	stable, _ := kadm.NewClient(p.local).ListCommittedOffsets(ctx, namesOf(topics)...)
	read := offsets.Read(ctx, p.local, namesOf(topics))
	for _, t := range topics {
		for index, log := range read[t.Name].Partitions {
			if s, found := stable.Lookup(t.Name, index); log.Err == nil && found && s.Err == nil {
				diverged := p.entry(t.Topic).Partitions[index].Diverged != ""
				logs[topicpartition.Of(t.Name, index)] = plan.Log{Start: log.Start, End: log.End, Stable: s.Offset, Diverged: diverged}
			}
		}
	}
	return logs
}

// ifMoved names the cost of its advice, which would leave a standby's group without current offsets.
const ifMoved = "only if it has moved here for good, add it to --exclude-groups, which ends the copying of its offsets"

func (p *pass) copyGroup(ctx context.Context, v plan.GroupView, logs plan.Logs) {
	write, remove, after := v.Plan(logs)
	err := removePositions(ctx, kadm.NewClient(p.local), v.Group, remove)
	if err == nil {
		err = p.writeGroup(ctx, v.Group, write)
	}
	if err == nil {
		p.memory.written[v.Group] = after
	}
	if errors.Is(err, errActive) {
		p.note("group %s has members here, so it keeps its own offsets until they leave; %s", v.Name, ifMoved)
		return
	}
	if !p.check("group "+v.Name, err) {
		return
	}
	for at, written := range write {
		if before := v.Local[at].Offset; before > written.Offset {
			p.memory.setBack[v.Name] = fmt.Sprintf("from offset %d of %s to %d", before, at, written.Offset)
			p.o.Log.Warn("a group is ahead of the source's; the mirror has set it back, unless you add it to --exclude-groups", zap.String("mirror", p.name),
				zap.String("group", v.Name), zap.Stringer("partition", at), zap.Int64("from_offset", before), zap.Int64("to_offset", written.Offset))
		}
	}
}

func (p *pass) writeGroup(ctx context.Context, g plan.Group, write plan.Positions) error {
	if err := writePositions(ctx, kadm.NewClient(p.local), g, write); err != nil {
		return err
	}
	return p.writeFinished(ctx, g, write)
}

// noteGroups names the groups whose offsets the operator may not expect.
func (p *pass) noteGroups() {
	if moved := slices.Sorted(maps.Keys(p.stored.movedGroups())); len(moved) > 0 {
		p.note("these groups have moved with their topics, and are never set back: %s", strings.Join(units.FirstOf(moved, 20), ", "))
	}
	maps.DeleteFunc(p.memory.setBack, func(name, _ string) bool {
		return p.memory.seen[plan.Group{Name: name}] == nil && p.memory.seen[plan.Group{Name: name, Share: true}] == nil
	})
	for _, name := range slices.Sorted(maps.Keys(p.memory.setBack)) {
		p.note("group %s was set back %s, as after a rehearsal; %s", name, p.memory.setBack[name], ifMoved)
	}
}

// forgetPositions precedes the copy of other records to a topic's offsets, which must not pass for finished.
func (p *pass) forgetPositions(topic string) {
	p.memory.checkpoints.Forget(topic)
	p.memory.fallback.Forget(topic)
	for _, last := range p.memory.written {
		maps.DeleteFunc(last.Positions, func(at topicpartition.Name, _ plan.Position) bool { return at.Topic == topic })
	}
}

// readersOf returns the positions of this cluster's groups in a topic.
func (p *pass) readersOf(ctx context.Context, topic string) (map[plan.Group]plan.Positions, error) {
	if p.readers == nil { // a rejoin would otherwise read every group for each topic
		here, err := readGroups(ctx, p.local)
		if err != nil {
			return nil, err
		}
		p.readers = here.byTopic()
	}
	return p.readers[topic], nil
}

// lowerGroups moves this cluster's groups back to the last stable offsets of a rewound topic.
func (p *pass) lowerGroups(ctx context.Context, topic string, unsettled map[int32]status.Range) error {
	p.memory.checkpoints.Forget(topic)
	p.memory.fallback.Forget(topic)
	for g, last := range p.memory.written { // the groups of a drill return to these
		maps.Copy(last.Positions, plan.Lowered(g, last.Positions, topic, unsettled))
	}
	readers, err := p.readersOf(ctx, topic)
	if err != nil {
		return err
	}
	for _, g := range slices.SortedFunc(maps.Keys(readers), plan.Group.Compare) {
		err := writePositions(ctx, kadm.NewClient(p.local), g, plan.Lowered(g, readers[g], topic, unsettled))
		if errors.Is(err, errActive) {
			return status.Conflict.Because("group %s has read discarded records, and has members here: stop them", g.Name)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
