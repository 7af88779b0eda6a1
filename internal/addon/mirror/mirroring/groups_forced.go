package mirroring

// The groups at a forced stop, which cannot ask the source.

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"

	"sluice/internal/addon/mirror/plan"
	"sluice/internal/addon/mirror/status"
)

// settleGroups precedes a forced stop of the topics, whose names are sorted. Such a stop must not wait for a
// coordinator, so it only returns findings for the groups that are ahead of the source's or behind them.
func (p *pass) settleGroups(ctx context.Context, topics []string) (found []status.Finding) {
	ctx, cancel := context.WithTimeout(ctx, storePatience)
	defer cancel()
	here, err := readGroups(ctx, p.local)
	found = p.undoRehearsals(ctx, here, topics)
	if err != nil { // a group that has failed would pass for one without offsets
		return append(found, status.Different.Found("groups", "may lack the source's offsets, or keep the progress that they have made in the copies: %v", err))
	}
	return append(found, p.groupsBehind(here, topics)...)
}

// undoRehearsals sets the groups back, since the source may have been out of reach since a rehearsal. It
// updates here, and returns findings for the groups that keep their progress.
func (p *pass) undoRehearsals(ctx context.Context, here clusterGroups, topics []string) (found []status.Finding) {
	moved := p.stored.movedGroups()
	for _, g := range here.sorted() {
		local, last := within(here.positions[g], sortedSet(topics)), p.memory.written[g]
		switch at, ahead := plan.Ahead(local, last.Positions); {
		case p.excludes(g.Name):
		case !moved[g.Name]:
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
		found = append(found, status.Different.Found("groups", "may lack the source's offsets: the supervising broker has not read all those of topic %s since it took over", topics[i]))
	}
	for _, g := range slices.SortedFunc(maps.Keys(seen), plan.Group.Compare) {
		if !p.excludes(g.Name) {
			found = append(found, plan.Behind(g, here.positions[g], within(seen[g], sortedSet(topics)))...)
		}
	}
	return found
}
