package node

import (
	"slices"

	"sluice/broker/server"
	"sluice/internal/memory"
	"sluice/replication/metadata"
)

// Memory returns the accountant of the node's memory.
func (n *Node) Memory() *memory.Accountant { return n.memory }

// resizeShares gives a fixed size to the shares whose configs the operator has set.
func (n *Node) resizeShares() {
	c := n.settings.Broker()
	queued := c.IsSet("queued.max.request.bytes") && c.QueuedMaxRequestBytes > 0
	connectionBytes := max(int64(c.MaxConnections)*server.MaxConnectionBytes, memory.Connections.Of(c.MemoryBytes()))
	for share, size := range map[memory.Share]struct {
		fixed bool
		bytes int64
	}{
		memory.Requests:           {queued, c.QueuedMaxRequestBytes},
		memory.ControllerRequests: {queued, c.QueuedMaxRequestBytes},
		memory.HTTP:               {queued, c.HTTPMemoryBytes() / 3 * 4}, // a lone user gets three quarters
		memory.Connections:        {c.IsSet("max.connections"), connectionBytes},
		memory.Cleaner:            {c.IsSet("log.cleaner.dedupe.buffer.size"), c.LogCleanerDedupeBufferSize},
		memory.TieredCache:        {c.IsSet("sluice.tiered.cache.bytes"), c.Remote().CacheBytes},
		memory.QueueIndex:         {c.IsSet("sluice.queue.index.max.bytes"), c.QueueIndexMaxBytes()},
	} {
		if !size.fixed {
			size.bytes = 0
		}
		n.memory.Pool(share).SetLimit(size.bytes)
	}
}

// countReplicasLocked charges the node's memory for its replicas. It visits only what has changed.
func (n *Node) countReplicasLocked(d *metadata.Delta) {
	hosted := func(t *metadata.Topic) (count int64) {
		for i := range t.Partitions {
			if slices.Contains(t.Partitions[i].Replicas, n.nodeID()) {
				count++
			}
		}
		return count
	}
	for _, t := range d.TopicsCreated {
		n.applied.replicas += hosted(t)
	}
	for _, t := range d.TopicsDeleted {
		n.applied.replicas -= hosted(t)
	}
	for _, change := range d.TopicsChanged {
		before, _ := d.Prev.TopicByID(change.Topic.ID)
		n.applied.replicas += hosted(change.Topic) - hosted(before)
	}
	n.memory.Pool(memory.Partitions).Set(n.applied.replicas * memory.ReplicaBytes)
}
