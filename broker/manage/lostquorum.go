package manage

import (
	"context"
	"encoding/json"
	"errors"

	"sluice/addon/recovery/nodedisk"
	"sluice/broker"
	"sluice/broker/node"
	"sluice/storage/vfs"
)

// ErrRecoveryLoses refuses a quorum recovery that can lose acknowledged records.
var ErrRecoveryLoses = nodedisk.ErrLoss

// QuorumLoss is the operator's account of a lost quorum.
type QuorumLoss struct {
	Lost []int32 // the controllers and brokers that are gone for good
	// Every other node must answer, have its SurvivorReport in Reports, or be named in Skip. So must a node
	// whose metadata contradicts this node's.
	Reports [][]byte
	Skip    []int32
	// Apply carries out the recovery. The node must be stopped. It needs AcceptLoss if the plan has
	// partitions that are offline or at risk.
	Apply, AcceptLoss bool
}

// QuorumRecovery describes what a recovery has done, or would do.
type QuorumRecovery struct {
	NodeID int32
	// Epoch and EndOffset are the end of the node's metadata log before the recovery.
	Epoch     int32
	EndOffset int64
	Voters    []int32 // before the recovery
	Static    bool    // the voters come from controller.quorum.voters, and stay as they are
	// Done means that the node was the only voter already, so there is nothing to do.
	Done      bool
	Consulted []int32  // the other nodes whose logs were compared
	Fenced    []int32  // the lost brokers that the recovery fences
	Offline   []string // as TOPIC-PARTITION, the partitions without a surviving in-sync replica
	// AtRisk are the other partitions that can have acknowledged records which no consulted node has.
	AtRisk    []string
	Originals string // the directory with a copy of the metadata log; empty unless it was changed
}

// RecoverFromQuorumLoss continues the cluster from the configured controller's metadata, after the lost
// nodes have taken the quorum's majority with them. It refuses if a surviving node has newer metadata,
// and gives each partition to the most complete surviving log. With ErrRecoveryLoses, the result is the
// refused plan. An interrupted recovery can be repeated.
func RecoverFromQuorumLoss(ctx context.Context, c broker.Config, loss QuorumLoss) (QuorumRecovery, error) {
	reports, err := parseReports(loss.Reports)
	if err != nil {
		return QuorumRecovery{}, err
	}
	request := nodedisk.Request{
		Lost: loss.Lost, Skip: loss.Skip, Reports: reports,
		Apply: loss.Apply, AcceptLoss: loss.AcceptLoss,
	}
	n, err := openDisks(ctx, c)
	if err != nil {
		return QuorumRecovery{}, err
	}
	r, err := n.RecoverQuorum(ctx, request)
	if err != nil && !errors.Is(err, ErrRecoveryLoses) {
		return QuorumRecovery{}, err
	}
	return QuorumRecovery{
		NodeID: n.Config.NodeID, Epoch: int32(r.Epoch), EndOffset: r.EndOffset, Voters: convertIDs[int32](r.Voters.IDs()), Static: r.Static,
		Done: r.Done, Consulted: convertIDs[int32](r.Consulted), Fenced: convertIDs[int32](r.Fenced),
		Offline: r.Offline, AtRisk: r.AtRisk, Originals: r.Originals,
	}, err
}

// SurvivorReport describes the logs of the configured node for QuorumLoss.Reports. It changes nothing,
// and is valid for an hour.
func SurvivorReport(ctx context.Context, c broker.Config) ([]byte, error) {
	n, err := openDisks(ctx, c)
	if err != nil {
		return nil, err
	}
	report, err := n.ReportForFile(ctx, false)
	if err != nil {
		return nil, err
	}
	return json.Marshal(report)
}

func openDisks(ctx context.Context, c broker.Config) (nodedisk.Node, error) {
	options, err := c.NodeOptions()
	if err != nil {
		return nodedisk.Node{}, err
	}
	if options.FS == nil {
		options.FS = vfs.OS()
	}
	env, err := node.Offline(ctx, options)
	return nodedisk.NodeIn(env), err
}

func convertIDs[To, From ~int32](ids []From) []To {
	converted := make([]To, len(ids))
	for i, id := range ids {
		converted[i] = To(id)
	}
	return converted
}
