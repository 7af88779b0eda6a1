package node

import (
	"context"
	"time"

	"sluice/broker/delayed"
	"sluice/broker/internal/node/listener"
	"sluice/broker/internal/service/balancer/auto"
	"sluice/replication/metadata"
)

// apply applies a metadata delta. Settings go first because the other components read them.
func (n *Node) apply(d *metadata.Delta) {
	n.applied.Lock()
	defer n.applied.Unlock()
	n.applied.image = d.Next
	if d.SecurityChanged {
		n.quotas.Apply(d.Next.ClientQuotas())
	}
	brokerChanged := n.settings.Apply(d)
	if brokerChanged {
		for _, f := range n.listenerGroups() {
			f.server.SetLimits(listener.Limits(n.settings.Broker()))
		}
	}
	if n.role == nil {
		return
	}
	if brokerChanged {
		n.registration.HeartbeatNow() // cordoned.log.dirs may have changed
		n.balancer.Reconfigured()
	}
	n.replicas.Apply(d)
	n.applyTiered(d)
	n.followReplicas(d)
	n.peerClients.disconnectFenced(d)
	n.deleted.Apply(d)
	for _, t := range d.TopicsDeleted {
		n.metrics.ForgetTopic(t.Name)
	}
	n.waiting.Changed(delayed.Metadata)
	n.replication.Run(d.Next, n.log)
}

// followReplicas applies a delta to the components that need open replicas: fetchers and
// coordinators.
func (n *Node) followReplicas(d *metadata.Delta) {
	n.fetchers.Apply(auto.ThrottleChanges(d))
	n.groups.Apply(d)
	n.transactions.Apply(d)
	n.shareStates.Apply(d)
	n.shares.Apply(d)
}

// followOpened calls followReplicas for replicas whose creation was delayed by a full disk.
func (n *Node) followOpened(opened []metadata.TopicChange) {
	n.applied.Lock()
	defer n.applied.Unlock()
	d := &metadata.Delta{Prev: n.applied.image, Next: n.applied.image}
	for _, c := range opened {
		if t, ok := n.applied.image.TopicByID(c.Topic.ID); ok {
			d.TopicsChanged = append(d.TopicsChanged, metadata.TopicChange{Topic: t, Partitions: c.Partitions})
		}
	}
	n.followReplicas(d)
}

// AwaitMetadata returns when the node has applied the metadata up to offset, or has stopped.
func (n *Node) AwaitMetadata(ctx context.Context, offset int64) error {
	for n.ready.Load() && n.controller.AppliedOffset() < offset {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(10 * time.Millisecond):
		}
	}
	return nil
}

// awaitPublished returns when a starting broker has applied the metadata that it has. Unfencing makes
// it a leader, but the heartbeat's response does not wait for the replicas to learn that.
func (n *Node) awaitPublished(ctx context.Context) error {
	published := n.controller.Image().Offset()
	for n.controller.AppliedOffset() < published {
		if err := n.options.Failure.Err(); err != nil {
			return err
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(time.Millisecond):
		}
	}
	return nil
}

// ForgetDeletedTopics lets clients recreate the recently deleted topics by using them.
func (n *Node) ForgetDeletedTopics() {
	if n.role != nil {
		n.deleted.Clear()
	}
}
