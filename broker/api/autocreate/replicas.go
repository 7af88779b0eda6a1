package autocreate

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// peerGrace is how long after its start a node expects other brokers to register. They may never do
// so: they may be down, be controllers only, or not exist.
const peerGrace = 15 * time.Second

// AwaitBrokersFor is AwaitBrokers, if one of the topics leaves its replication factor to the controller.
func (c Creator) AwaitBrokersFor(ctx context.Context, topics []kmsg.CreateTopicsRequestTopic) {
	if slices.ContainsFunc(topics, func(t kmsg.CreateTopicsRequestTopic) bool {
		return t.ReplicationFactor == -1 && len(t.ReplicaAssignment) == 0
	}) {
		c.AwaitBrokers(ctx)
	}
}

// AwaitBrokers keeps the first broker of a new cluster from creating topics with fewer replicas than
// they would get a moment later. It waits at most until peerGrace is over.
func (c Creator) AwaitBrokers(ctx context.Context) {
	cfg := c.Config()
	// The controller itself counts on the voters of combined nodes.
	if cfg.KnowsItsPeers() || cfg.DefaultReplicationFactorSet || c.NewCluster == nil || !c.NewCluster() {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, peerGrace-c.Uptime())
	defer cancel()
	_ = probing.Until(ctx, func() bool { return c.Controller.Image().UsableBrokers() >= cfg.ExpectedBrokers() }) // else the cluster is that small
}

// expectedBrokers returns the cluster size that internal topics are created for. While it exceeds
// the registered brokers, creation fails and the client retries.
func (c Creator) expectedBrokers() int {
	cfg, usable := c.Config(), c.Controller.Image().UsableBrokers()
	if c.Uptime != nil && c.Uptime() < peerGrace && (cfg.IsController || c.NewCluster()) {
		return max(usable, cfg.ExpectedBrokers())
	}
	return usable
}
