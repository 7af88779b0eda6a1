package metrics

import "fmt"

// Quorum is one node's view of the metadata quorum.
type Quorum struct {
	LeaderID      int32 // -1 if unknown
	Epoch         int32
	AppliedOffset int64
	FreeBytes     int64 // on the metadata log's volume; -1 if unknown
	Active        bool  // this node is the active controller

	// Only the active controller sets the rest, so that a sum over all nodes counts it once.
	Replicas                                []QuorumReplica
	UnfencedBrokers, FencedBrokers          int
	Topics, Partitions                      int
	OfflinePartitions, ImbalancedPartitions int
}

// QuorumReplica is the progress of a voter or an observer.
type QuorumReplica struct {
	ID         int32
	Role       string
	LagRecords int64
}

func (q Quorum) collect(emit *page) {
	emit.send(activeController, boolean(q.Active))
	emit.send(quorumLeader, float64(q.LeaderID))
	emit.send(quorumElections, float64(q.Epoch))
	emit.send(metadataApplied, float64(q.AppliedOffset))
	if q.FreeBytes >= 0 {
		emit.send(metadataDirFree, float64(q.FreeBytes))
	}
	emit.send(clusterBrokers, float64(q.UnfencedBrokers), "unfenced")
	emit.send(clusterBrokers, float64(q.FencedBrokers), "fenced")
	emit.send(clusterTopics, float64(q.Topics))
	emit.send(clusterPartitions, float64(q.Partitions))
	emit.send(offlinePartitions, float64(q.OfflinePartitions))
	emit.send(imbalancedPartitions, float64(q.ImbalancedPartitions))
	for _, r := range q.Replicas {
		emit.send(quorumLag, float64(r.LagRecords), fmt.Sprint(r.ID), r.Role)
	}
}
