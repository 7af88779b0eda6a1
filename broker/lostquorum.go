package broker

import (
	"context"

	"go.uber.org/zap"

	"sluice/broker/internal/node/datadir"
	"sluice/replication/metadata"
	"sluice/storage/vfs"
)

// QuorumRecovery describes what RecoverQuorum has done, or would do.
type QuorumRecovery struct {
	NodeID int32
	// Epoch and EndOffset are the end of the node's metadata log before the recovery.
	Epoch     int32
	EndOffset int64
	Voters    []int32 // before the recovery
	// Done means that the node was the only voter already, so there is nothing to do.
	Done      bool
	Fenced    []int32  // the lost brokers that the recovery fences
	Offline   []string // as TOPIC-PARTITION, the partitions without a surviving in-sync replica
	Originals string   // the directory with a copy of the metadata log; empty unless it was changed
}

// RecoverQuorum makes the configured controller the only voter, after the nodes in lost have taken the
// quorum's majority with them for good. Unless apply is set, it changes nothing. With it, the node
// must be stopped. An interrupted recovery can be repeated.
func RecoverQuorum(ctx context.Context, c Config, lost []int32, apply bool) (QuorumRecovery, error) {
	if c.Log == nil {
		c.Log = zap.NewNop()
	}
	loaded, err := c.load()
	if err != nil {
		return QuorumRecovery{}, err
	}
	plan, originals, err := datadir.RecoverQuorum(ctx, vfs.OS(), loaded, convertIDs[metadata.BrokerID](lost), apply)
	if err != nil {
		return QuorumRecovery{}, err
	}
	return QuorumRecovery{
		NodeID: loaded.NodeID, Epoch: int32(plan.Epoch), EndOffset: plan.EndOffset, Voters: convertIDs[int32](plan.Voters.IDs()),
		Done: plan.Done, Fenced: convertIDs[int32](plan.Fenced), Offline: plan.Offline, Originals: originals,
	}, nil
}

func convertIDs[To, From ~int32](ids []From) []To {
	converted := make([]To, len(ids))
	for i, id := range ids {
		converted[i] = To(id)
	}
	return converted
}
