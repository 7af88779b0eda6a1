package mirroring

// The audit of the topics and groups that exist only on this cluster.

import (
	"context"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/addon/mirror/plan"
	"sluice/addon/mirror/status"
	"sluice/protocol/ext/owntopic"
)

// auditLeftovers looks at the writable topics that the patterns select and, after a rejoin, at all others too.
func (p *pass) auditLeftovers(ctx context.Context) []status.Finding {
	listed, err := kadm.NewClient(p.local).ListTopics(ctx)
	if err != nil {
		return []status.Finding{uncompared("the topics here", err)}
	}
	writable := slices.DeleteFunc(listed.Names(), func(name string) bool {
		t, exists := p.image.Topic(name)
		if !exists || markOf(p.image, t).Mirror != "" || owntopic.Is(name) || p.stored.hasMoved(name) {
			return true
		}
		return !p.scope.Has(name) || !p.selects(name) && !p.stored.Rejoined
	})
	if len(writable) == 0 {
		return nil
	}
	view := sourceView{topics: maps.Clone(p.view.topics)}
	if err := view.askByName(ctx, p.source, writable); err != nil {
		return []status.Finding{uncompared("the topics here", atSource(err))}
	}
	var found []status.Finding
	for _, name := range writable {
		switch t := view.topics[name]; {
		case t == nil:
		case t.ErrorCode == kerr.UnknownTopicOrPartition.Code:
			found = append(found, plan.TopicOnlyHere(name))
		case t.ErrorCode == kerr.TopicAuthorizationFailed.Code:
			f := status.Hidden.Found("topic "+name, "is no copy, and the source does not say whether it has such a topic")
			f.OnlyHere = true
			found = append(found, f)
		}
	}
	return append(plan.FewOf("topics", found), p.auditLeftoverGroups(ctx, sortedSet(writable))...)
}

// auditLeftoverGroups names the groups that read only such topics, and that the source lacks. auditGroups has
// those that read a copy.
func (p *pass) auditLeftoverGroups(ctx context.Context, writable func(topic string) bool) (found []status.Finding) {
	copied := sortedSet(namesOf(p.copying()))
	here, _ := readGroups(ctx, p.local) // auditData reports a failure
	groups := slices.DeleteFunc(here.sorted(), func(g plan.Group) bool {
		return p.excludes(g.Name) || len(within(here.positions[g], writable)) == 0 || len(within(here.positions[g], copied)) > 0
	})
	there := newClusterGroups()
	if err := there.read(ctx, p.source, groups); err != nil {
		return []status.Finding{uncompared("the groups here", atSource(err))}
	}
	for _, g := range groups {
		switch {
		case there.denied[g] || len(there.positions[g]) > 0:
		case p.isQueueOnlyHere(ctx, g):
			found = append(found, plan.QueueOnlyHere(g.Name))
		default:
			found = append(found, plan.GroupOnlyHere(g.Name))
		}
	}
	return plan.FewOf("groups", found)
}
