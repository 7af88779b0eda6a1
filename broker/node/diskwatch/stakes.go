package diskwatch

import (
	"slices"

	"sluice/protocol/uuid"
	"sluice/replication/metadata"
)

// A Cluster is what a node knows of the others. With a stalled metadata directory, it is from the
// beginning of the stall.
type Cluster struct {
	Voters []metadata.BrokerID
	// Image is nil unless the node is a broker that has started.
	Image *metadata.Image
	// MinInSync returns a topic's min.insync.replicas, or isr.Unset.
	MinInSync func(topic string) int
	// ApplyingMs is for how long the node has been applying one change of the metadata, or 0.
	ApplyingMs int64
}

// stakes counts only on the other brokers for which able holds.
func (w *Watch) stakes(c Cluster, able func(metadata.BrokerID) bool) metadata.Stakes {
	if c.Image == nil {
		return metadata.Stakes{}
	}
	return c.Image.Stakes(w.id, c.MinInSync, able, w.isStalled)
}

// isStalled takes a directory that the metadata does not name for any of the log directories.
func (w *Watch) isStalled(id uuid.UUID) bool {
	named := !id.IsZero() && slices.ContainsFunc(w.dirs, func(d directory) bool { return d.ID == id })
	return !slices.ContainsFunc(w.dirs, func(d directory) bool {
		return !d.ID.IsZero() && (!named || d.ID == id) && !d.offline && d.condition != Stalled
	})
}
