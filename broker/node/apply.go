package node

import (
	"context"
	"time"

	"sluice/broker/delayed"
	"sluice/broker/node/listener"
	"sluice/replication/metadata"
	"sluice/replication/movelist"
)

// apply applies a metadata delta. Settings go first because the other components read them, and services
// last because they use the others.
func (n *Node) apply(d *metadata.Delta) {
	n.applyingSince.Store(new(time.Now()))
	defer n.applyingSince.Store(nil)
	n.applied.Lock()
	defer n.applied.Unlock()
	n.applied.image = d.Next
	if d.SecurityChanged {
		n.quotas.Apply(d.Next.ClientQuotas())
	}
	brokerChanged := n.settings.Apply(d)
	if brokerChanged {
		n.resizeShares()
		for _, f := range n.listenerGroups() {
			f.server.SetLimits(listener.Limits(n.settings.Broker()))
		}
	}
	if n.role == nil {
		return
	}
	// Each heartbeat of a broker that has lost its last directory makes the controller write a change of its
	// registration. A heartbeat after every such change would therefore fill the metadata log.
	if brokerChanged || n.isUnfencedIn(d.Prev) != n.isUnfencedIn(d.Next) {
		n.registration.HeartbeatNow() // cordoned.log.dirs may have changed, or the broker has been fenced
	}
	if len(d.BrokersChanged) > 0 && n.pulses != nil {
		n.pulses.Hurry() // a broker that was alone has no timer
	}
	n.countReplicasLocked(d)
	n.producerChecks.Apply(d)
	n.offsetChecks.Apply(d)
	n.replicas.Apply(d)
	for _, a := range n.addons {
		if a.Apply != nil {
			a.Apply(d)
		}
	}
	n.followReplicas(d)
	n.peerClients.disconnectFenced(d)
	n.deleted.Apply(d)
	for _, t := range d.TopicsDeleted {
		n.metrics.ForgetTopic(t.Name)
	}
	n.waiting.Changed(delayed.Metadata)
	n.services.Apply(d.Next)
}

// appliedImage returns the metadata that all components have applied.
func (n *Node) appliedImage() *metadata.Image {
	n.applied.Lock()
	defer n.applied.Unlock()
	return n.applied.image
}

// followReplicas applies a delta to the components that need open replicas: fetchers and
// coordinators.
func (n *Node) followReplicas(d *metadata.Delta) {
	n.fetchers.Apply(movelist.ThrottleChanges(d))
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
	return n.controller.AwaitApplied(ctx, offset)
}

// ForgetDeletedTopics lets clients recreate the recently deleted topics by using them.
func (n *Node) ForgetDeletedTopics() {
	if n.role != nil {
		n.deleted.Clear()
	}
}

func (n *Node) isUnfencedIn(image *metadata.Image) bool {
	b, registered := image.Broker(n.nodeID())
	return registered && !b.Fenced
}
