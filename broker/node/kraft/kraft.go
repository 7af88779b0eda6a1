// Package kraft derives the metadata quorum's membership and options from a node's static
// configuration. It has no state.
package kraft

import (
	"sluice/broker/config"
	"sluice/broker/node/feature"
	"sluice/protocol/record"
	"sluice/replication/controller"
	"sluice/replication/metadata"
	"sluice/replication/transport"
)

// Members returns the static voters and the bootstrap servers. A node that configures neither is a
// quorum of one.
func Members(c *config.Broker) (voters []transport.Node, bootstrapServers []string) {
	for _, v := range c.ControllerQuorumVoters {
		voters = append(voters, transport.Node{ID: v.NodeID, Host: v.Host, Port: v.Port})
	}
	if len(voters) == 0 && len(c.ControllerQuorumBootstrapServers) == 0 {
		voters = []transport.Node{{ID: c.NodeID}}
	}
	return voters, c.ControllerQuorumBootstrapServers
}

// Static reports whether the voters come from the configuration rather than the metadata log.
func Static(c *config.Broker) bool {
	return len(c.ControllerQuorumVoters) > 0 || len(c.ControllerQuorumBootstrapServers) == 0
}

// Options returns the controller options that follow from the configuration. endpoints are this
// node's controller listeners. The caller adds storage, network, time and logging.
func Options(c *config.Broker, clusterID string, endpoints []config.Listener) controller.Options {
	voters, bootstrapServers := Members(c)
	o := controller.Options{
		Controller: c.IsController, AutoJoin: c.ControllerQuorumAutoJoin,
		Voters: voters, BootstrapServers: bootstrapServers,
		Listener: c.ControllerListenerName(), Timing: quorumTiming(c), Snapshots: snapshotPolicy(c),
		Machine: metadata.Settings{
			ClusterID:                 clusterID,
			NodeID:                    metadata.BrokerID(c.NodeID),
			Combined:                  c.IsBroker,
			DefaultReplicationFactor:  c.ChosenReplicas(),
			DefaultPartitions:         c.NumPartitions,
			MinInSyncReplicas:         int32(c.MinInsyncReplicas),
			MinInSyncReplicasSet:      c.IsChosen("min.insync.replicas"),
			UncleanLeaderElection:     c.UncleanLeaderElectionEnable,
			SessionTimeoutMs:          c.BrokerSessionTimeoutMs,
			LeaderBalanceIntervalMs:   leaderBalanceInterval(c),
			UncleanElectionIntervalMs: c.UncleanLeaderElectionIntervalMs,
			Features:                  feature.Table(),
			Configs:                   c.Validator(),
		},
		ProbeAfterMs: c.BrokerHeartbeatIntervalMs + c.BrokerHeartbeatIntervalMs/8, // allow for latency
		SegmentBytes: c.MetadataLogSegmentBytes, SegmentMs: c.MetadataLogSegmentMs,
	}
	for _, l := range endpoints {
		o.Listeners = append(o.Listeners, record.VoterEndpoint{Name: l.Name, Host: l.Host, Port: uint16(l.Port)})
	}
	return o
}

// leaderBalanceInterval returns the milliseconds between preferred leader elections; 0 disables
// them.
func leaderBalanceInterval(c *config.Broker) int64 {
	if !c.AutoLeaderRebalanceEnable {
		return 0
	}
	return c.LeaderImbalanceCheckIntervalSeconds * 1000
}

func quorumTiming(c *config.Broker) controller.Timing {
	return controller.Timing{
		ElectionTimeoutMs:     c.ControllerQuorumElectionTimeoutMs,
		FetchTimeoutMs:        c.ControllerQuorumFetchTimeoutMs,
		BackoffMaxMs:          c.ControllerQuorumElectionBackoffMaxMs,
		RequestTimeoutMs:      c.ControllerQuorumRequestTimeoutMs,
		RetryBackoffMs:        c.ControllerQuorumRetryBackoffMs,
		MaxIdleIntervalMs:     neverIfZero(c.MetadataMaxIdleIntervalMs),
		FetchMaxBytes:         int32(c.ControllerQuorumFetchMaxBytes),
		FetchSnapshotMaxBytes: int32(c.ControllerQuorumFetchSnapshotMaxBytes),
	}
}

func snapshotPolicy(c *config.Broker) controller.SnapshotPolicy {
	return controller.SnapshotPolicy{
		MaxNewRecordBytes: c.MetadataLogMaxRecordBytesBetweenSnapshots,
		MaxIntervalMs:     neverIfZero(c.MetadataLogMaxSnapshotIntervalMs),
		RetentionBytes:    c.MetadataMaxRetentionBytes,
		RetentionMs:       c.MetadataMaxRetentionMs,
	}
}

// neverIfZero converts Kafka's "disabled" interval, 0, to the controller's, -1.
func neverIfZero(ms int64) int64 {
	if ms == 0 {
		return -1
	}
	return ms
}
