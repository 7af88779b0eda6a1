package mirroring

// The groups at a forced stop, which cannot ask the source.

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"

	"sluice/addon/mirror/plan"
	"sluice/addon/mirror/status"
)

// settleGroups precedes a forced stop of the topics, whose names are sorted. Such a stop must not wait for a
// coordinator, so it only returns findings for the groups that are ahead of the source's or behind them.
// restored means that they will write the output again which the copies lack.
func (p *pass) settleGroups(ctx context.Context, topics []string) (found []status.Finding, restored bool) {
	ctx, cancel := context.WithTimeout(ctx, storePatience)
	defer cancel()
	here, err := readGroups(ctx, p.local)
	found = p.undoRehearsals(ctx, here, topics)
	if err != nil { // a group that has failed would pass for one without offsets
		return append(found, status.Different.Found("groups", "may lack the source's offsets, or keep the progress that they have made in the copies: %v", err)), false
	}
	return append(found, p.groupsBehind(here, topics)...), p.scope.Topics == nil && p.memory.fallback.Restores(here.positions)
}

// undoRehearsals sets the groups back, since the source may have been out of reach since a rehearsal, or
// the copies may lack their output. It updates here, and returns findings for the groups that keep their progress.
func (p *pass) undoRehearsals(ctx context.Context, here clusterGroups, topics []string) (found []status.Finding) {
	moved := p.stored.movedGroups()
	for _, g := range here.sorted() {
		local, last := within(here.positions[g], sortedSet(topics)), p.memory.written[g]
		switch at, ahead := plan.Ahead(local, last.Positions); {
		case p.excludes(g.Name):
		case !moved[g.Name]:
			if p.scope.Topics == nil { // after a stage, the mirror goes on copying the output
				last = p.memory.fallback.Lower(g, last)
			}
			write, remove := plan.Unrehearsed(g, local, last)
			err := removePositions(ctx, kadm.NewClient(p.local), g, remove)
			if err := errors.Join(err, p.writeGroup(ctx, g, write)); err != nil {
				found = append(found, status.Different.Found("group "+g.Name, "keeps the progress that it has made in the copies: %v", err))
				continue
			}
			for _, at := range remove {
				delete(here.positions[g], at)
			}
			maps.Copy(here.positions[g], write)
		case ahead:
			found = append(found, status.Different.Found("group "+g.Name, "has moved with an earlier stage, and keeps its offset %d of %s", local[at].Offset, at))
		}
	}
	return found
}

// groupsBehind returns findings for the groups that lack progress which they had on the source.
func (p *pass) groupsBehind(here clusterGroups, topics []string) (found []status.Finding) {
	seen := p.memory.seen
	wasRead := sortedSet(p.memory.seenTopics)
	if i := slices.IndexFunc(topics, func(name string) bool { return !wasRead(name) }); i >= 0 {
		found = append(found, status.Different.Found("groups", "may lack the source's offsets: the supervising broker has not copied all those of topic %s since it took over", topics[i]))
	}
	for _, g := range slices.SortedFunc(maps.Keys(seen), plan.Group.Compare) {
		if !p.excludes(g.Name) {
			found = append(found, plan.Behind(g, here.positions[g], within(seen[g], sortedSet(topics)))...)
		}
	}
	return found
}

// rememberTopics follows a read of the offsets in the sorted topics, which is complete if no group has failed.
func (p *pass) rememberTopics(topics []string, complete bool) {
	wasRead, isRead := sortedSet(p.memory.seenTopics), sortedSet(topics)
	var seen []string
	for _, t := range p.topics {
		known := wasRead(t.Name)
		switch {
		case p.goneAtSource(t): // so are its offsets, and groupsBehind can no longer compare them
			known = known && p.wroteAllSeen(t.Name)
		case complete:
			known = isRead(t.Name)
		}
		if known {
			seen = append(seen, t.Name)
		}
	}
	p.memory.seenTopics = seen
}

func (p *pass) goneAtSource(t markedTopic) bool {
	_, err := p.view.original(t.Name, t.mark)
	return err != nil && (conditionOf(err).State == status.Deleted || conditionOf(err).State == status.Recreated)
}

// wroteAllSeen reports whether the mirror has given every group the offsets that it last read in a topic.
func (p *pass) wroteAllSeen(topic string) bool {
	for g, seen := range p.memory.seen {
		if len(plan.Behind(g, p.memory.written[g].Positions, within(seen, sortedSet([]string{topic})))) > 0 {
			return false
		}
	}
	return true
}
