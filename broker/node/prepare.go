package node

import (
	"context"
	"slices"
	"time"

	"sluice/broker/node/kraft"
	"sluice/internal/retry"
	"sluice/replication/metadata"
)

// brokerGrace is how long a preparation waits for the other voters to become brokers. They may never
// do so: they may be down, or be controllers only.
const brokerGrace = 15 * time.Second

// prepare waits for the other brokers and runs each addon.Parts.Prepare, between the start of the
// services and the report of readiness.
func (n *Node) prepare(ctx context.Context) error {
	if !n.options.Prepares {
		return nil
	}
	if n.options.Prepared != nil && n.role != nil {
		n.awaitBrokers(ctx)
	}
	for _, a := range n.addons {
		if a.Prepare == nil {
			continue
		}
		if err := a.Prepare(ctx); err != nil {
			return err
		}
	}
	if n.options.Prepared != nil {
		close(n.options.Prepared)
	}
	return nil
}

// preparing reports whether this node, or another in its process, has yet to finish prepare.
func (n *Node) preparing() bool {
	select {
	case <-n.options.Prepared:
		return false
	default:
		return n.options.Prepared != nil
	}
}

// awaitBrokers lets the nodes that start together all get a share of the first topics. Without it,
// a topic with a replica on each node would get INVALID_REPLICATION_FACTOR.
func (n *Node) awaitBrokers(ctx context.Context) {
	voters, _ := kraft.Members(n.static)
	_ = retry.Policy{First: 20 * time.Millisecond, Patience: brokerGrace}.Until(ctx, func() bool { // the preparation goes on regardless
		// A broker is unfenced just before it accepts connections, so the first client could be refused.
		if len(n.options.Neighbours()) < n.options.ClusterSize-1 {
			return false
		}
		live := slices.DeleteFunc(slices.Collect(n.controller.Image().Brokers()), func(b *metadata.Broker) bool { return b.Fenced })
		return !n.static.IsController || len(live) >= len(voters)
	})
}
