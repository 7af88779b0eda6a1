package groups

import (
	"context"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/client"
	"sluice/client/offsets"
)

// A Prefetch has groups and their logs, read in a few requests, for a caller that goes through many.
// The zero value is empty, and has its methods ask the cluster.
type Prefetch struct {
	groups map[string]*Group
	logs   map[string]offsets.Topic
	stable kadm.ListedOffsets // nil until WithEvidence
}

// NewPrefetch reads what it can of the groups. It leaves failures to the requests for each group,
// which retry and explain them.
func NewPrefetch(ctx context.Context, cl *kgo.Client, ids []string) (p Prefetch) {
	if len(ids) < client.Many {
		return p
	}
	ctx, cancel := client.WithHalfTheTime(ctx) // a silent broker must not use up the time of the other brokers' groups
	defer cancel()
	cluster, err := kadm.NewClient(cl).BrokerMetadata(ctx)
	if err != nil {
		return p
	}
	wanted, topics := map[string]bool{}, map[string]bool{}
	for _, id := range ids {
		wanted[id] = true
	}
	p.groups = map[string]*Group{}
	for _, broker := range cluster.Brokers {
		described, _ := DescribeOn(ctx, cl, broker.NodeID, func(id string) bool { return wanted[id] })
		for _, g := range described {
			if _, known := protocols[g.Type]; known && g.Err == nil && g.State != "Dead" {
				g.Coordinator = broker
				p.groups[g.ID] = g
				for _, topic := range g.Topics() {
					topics[topic] = true
				}
			}
		}
	}
	if logs := offsets.Read(ctx, cl, slices.Collect(maps.Keys(topics))); ctx.Err() == nil {
		p.logs = logs
	}
	return p
}

// Group returns a group, or nil if the caller must describe it.
func (p Prefetch) Group(id string) *Group { return p.groups[id] }

// ReadLag is Group.ReadLag.
func (p Prefetch) ReadLag(ctx context.Context, cl *kgo.Client, g *Group) {
	if p.logs == nil || p.groups[g.ID] != g {
		g.ReadLag(ctx, cl)
		return
	}
	g.SetLag(p.logs)
}

// WithEvidence also reads the last stable offsets of the groups' topics.
func (p Prefetch) WithEvidence(ctx context.Context, cl *kgo.Client) Prefetch {
	if len(p.logs) == 0 { // kadm would list all topics
		return p
	}
	ctx, cancel := client.WithHalfTheTime(ctx)
	defer cancel()
	if listed, err := kadm.NewClient(cl).ListCommittedOffsets(ctx, slices.Collect(maps.Keys(p.logs))...); err == nil {
		p.stable = listed
	}
	return p
}

// ReadEvidence is Group.ReadEvidence.
func (p Prefetch) ReadEvidence(ctx context.Context, cl *kgo.Client, g *Group) Evidence {
	if p.stable == nil || p.groups[g.ID] != g {
		return g.ReadEvidence(ctx, cl)
	}
	return g.evidence(func([]string) kadm.ListedOffsets { return p.stable })
}
