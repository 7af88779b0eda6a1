package inspect

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/metrics"
	"sluice/replication/controller"
	"sluice/storage/vfs"
)

// Quorum reads the metadata quorum on a node of any role.
type Quorum struct {
	Controller *controller.Controller
	FS         vfs.FS
	Dir        string // holds the metadata log
}

// Metrics returns the node's view of the quorum and, on the active controller, of the cluster.
func (q Quorum) Metrics() metrics.Quorum {
	leader, epoch, known := q.Controller.Leader()
	m := metrics.Quorum{LeaderID: -1, FreeBytes: -1, Epoch: int32(epoch), AppliedOffset: q.Controller.AppliedOffset(), Active: q.Controller.Active()}
	if known {
		m.LeaderID = leader.ID
	}
	if _, free, err := q.FS.Usage(q.Dir); err == nil {
		m.FreeBytes = free
	}
	if !m.Active {
		return m
	}
	image := q.Controller.Image()
	m.Replicas, m.Topics = q.replicas(), image.TopicCount()
	for b := range image.Brokers() {
		if b.Fenced {
			m.FencedBrokers++
		} else {
			m.UnfencedBrokers++
		}
	}
	for t := range image.Topics() {
		m.Partitions += len(t.Partitions)
		for i := range t.Partitions {
			if p := &t.Partitions[i]; p.Leader < 0 {
				m.OfflinePartitions++
			} else if p.Leader != p.Replicas[0] {
				m.ImbalancedPartitions++
			}
		}
	}
	return m
}

// replicas returns nil if the node has just lost the leadership.
func (q Quorum) replicas() []metrics.QuorumReplica {
	ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
	defer cancel()
	response, _ := q.Controller.Serve(ctx, &kmsg.DescribeQuorumRequest{Topics: []kmsg.DescribeQuorumRequestTopic{{
		Topic: "__cluster_metadata", Partitions: []kmsg.DescribeQuorumRequestTopicPartition{{}},
	}}}, "")
	described, ok := response.(*kmsg.DescribeQuorumResponse)
	if !ok || len(described.Topics) == 0 {
		return nil
	}
	return quorumLags(described.Topics[0].Partitions[0])
}

// quorumLags returns one entry per node and role. The leader keeps listing a replaced node's old
// directory for some minutes, so the replica that fetched last counts.
func quorumLags(p kmsg.DescribeQuorumResponseTopicPartition) (replicas []metrics.QuorumReplica) {
	type state = kmsg.DescribeQuorumResponseTopicPartitionReplicaState
	for role, states := range map[string][]state{"voter": p.CurrentVoters, "observer": p.Observers} {
		latest := map[int32]state{}
		for _, s := range states {
			if other, seen := latest[s.ReplicaID]; !seen || s.LastFetchTimestamp > other.LastFetchTimestamp {
				latest[s.ReplicaID] = s
			}
		}
		for id, s := range latest {
			lag := max(p.HighWatermark-max(s.LogEndOffset, 0), 0) // unknown offsets are -1
			replicas = append(replicas, metrics.QuorumReplica{ID: id, Role: role, LagRecords: lag})
		}
	}
	return replicas
}
