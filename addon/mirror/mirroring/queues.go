package mirroring

// The queues that exist here and not on the source.

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"sluice/addon/mirror/plan"
	"sluice/protocol/ext/queuewire"
	"sluice/replication/metadata"
)

// configuredGroups returns the groups that may be queues here.
func (p *pass) configuredGroups() (groups []plan.Group) {
	for r := range p.image.ConfigResources() {
		if r.Type == metadata.GroupResource {
			groups = append(groups, plan.Group{Name: r.Name, Share: true})
		}
	}
	return groups
}

func topicsOf(positions plan.Positions) (topics []string) {
	for at := range positions {
		topics = append(topics, at.Topic)
	}
	return slices.Compact(slices.Sorted(slices.Values(topics)))
}

// noteLocalQueues names the queues that can miss jobs without a halt: the source does not wait for them, and a copy
// passes a gap of finished jobs. The audit reports any failure to read the groups.
func (p *pass) noteLocalQueues(ctx context.Context) {
	here := newClusterGroups()
	_ = here.read(ctx, p.local, slices.DeleteFunc(p.configuredGroups(), func(g plan.Group) bool { return p.memory.seen[g] != nil }))
	copied := sortedSet(namesOf(p.copying()))
	for _, g := range here.sorted() {
		for _, topic := range topicsOf(here.positions[g]) {
			if copied(topic) && plan.Consumed(topic, p.localConfigs(topic)) && !p.excludes(g.Name) {
				p.slow.note("queue %s exists only here, and misses the jobs that the source deletes from topic %s before they are copied", g.Name, topic)
			}
		}
	}
}

// dropDeletedQueues takes memory.seen from before rememberGroups. A queue that the source has deleted would keep
// its topics here from expiring.
func (p *pass) dropDeletedQueues(ctx context.Context, seenBefore map[plan.Group]plan.Positions) {
	for _, g := range slices.SortedFunc(maps.Keys(seenBefore), plan.Group.Compare) {
		if g.Share && p.memory.seen[g] == nil && !p.excludes(g.Name) && !p.stored.movedGroups()[g.Name] && p.isDeletedAlone(ctx, g.Name, topicsOf(seenBefore[g])) {
			// A forced stop would otherwise set a later queue of that name back to these offsets.
			p.memory.checkpoints.ForgetGroup(g)
			p.memory.fallback.ForgetGroup(g)
			if !p.check("group "+g.Name, p.dropQueue(ctx, g, seenBefore[g])) {
				p.memory.seen[g] = seenBefore[g] // or no later pass would try again
			}
		}
	}
}

// isDeletedAlone reports whether the source lacks the configs that the mirror has copied for a group, and still has
// its topics. The copy of a deleted topic stays, and so must its queue.
func (p *pass) isDeletedAlone(ctx context.Context, group string, topics []string) bool {
	copied := sortedSet(namesOf(p.copying()))
	for name, d := range describeConfigs(ctx, p.source, kmsg.ConfigResourceTypeTopic, topics, anyConfig) {
		if d.err != nil || !copied(name) {
			return false
		}
	}
	stored, _ := p.store.groups.Get(ctx, group) // after an error the queue stays, and the audit names it
	theirs := p.sourceConfigs(ctx, kmsg.ConfigResourceTypeGroupConfig, []string{group})[group]
	return stored != nil && theirs.err == nil && len(theirs.configs) == 0
}

// isQueueOnlyHere reports whether a group is a queue here, and has no configs on the source. A queue that the source
// has not started lacks only its offsets there, and must not be deleted with its topics.
func (p *pass) isQueueOnlyHere(ctx context.Context, g plan.Group) bool {
	if !g.Share || p.image.Configs(metadata.ConfigResource{Type: metadata.GroupResource, Name: g.Name})[queuewire.Enable] != "true" {
		return false
	}
	theirs := p.sourceConfigs(ctx, kmsg.ConfigResourceTypeGroupConfig, []string{g.Name})[g.Name]
	return theirs.err == nil && len(theirs.configs) == 0
}

// dropQueue begins with the offsets, which fails while the queue has workers here.
func (p *pass) dropQueue(ctx context.Context, g plan.Group, positions plan.Positions) error {
	admin := kadm.NewClient(p.local)
	if err := removePositions(ctx, admin, g, slices.Collect(maps.Keys(positions))); err != nil {
		return err
	}
	if err := p.applyGroupConfigs(ctx, g.Name, nil); err != nil {
		return err
	}
	p.o.Log.Info("mirror deletes a queue that the source has deleted", zap.String("mirror", p.name), zap.String("queue", g.Name))
	deleted, err := admin.DeleteGroup(ctx, g.Name)
	return cmp.Or(err, deleted.Err)
}
