package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/internal/auth/acl"
	"sluice/internal/broker/peer/noderpc"
)

// accessRules declares the rights that each API requires, as in Kafka. docs/reference/apis.md is generated
// from it. With an authorizer, an API that is missing here is refused.
var accessRules = map[kmsg.Key]accessRule{
	kmsg.ApiVersions:      public,
	kmsg.SASLHandshake:    public,
	kmsg.SASLAuthenticate: public,
	kmsg.DescribeCluster:  inHandler("none; DESCRIBE on the cluster for its authorized operations"),

	// Client telemetry.
	kmsg.GetTelemetrySubscriptions: public,
	kmsg.PushTelemetry:             public,

	// Records.
	kmsg.Produce:              inHandler("WRITE on each topic, and on the transactional ID"),
	kmsg.Fetch:                inHandler("READ on each topic; followers need CLUSTER_ACTION on the cluster instead"),
	kmsg.ListOffsets:          screened(screenListOffsets, "DESCRIBE on each topic"),
	kmsg.OffsetForLeaderEpoch: inHandler("DESCRIBE on each topic, or CLUSTER_ACTION on the cluster"),
	kmsg.DeleteRecords:        inHandler("DELETE on each topic"),
	kmsg.DescribeProducers:    inHandler("READ on each topic"),

	// Topics and configs.
	kmsg.Metadata:                inHandler("DESCRIBE on each topic; auto-creation needs CREATE on the topic or the cluster"),
	kmsg.DescribeTopicPartitions: inHandler("DESCRIBE on each topic"),
	kmsg.CreateTopics:            screened(screenCreateTopics, "CREATE on each topic or the cluster; DESCRIBE_CONFIGS to see the topic's configs"),
	kmsg.DeleteTopics:            screened(screenDeleteTopics, "DELETE on each topic or the cluster"),
	kmsg.CreatePartitions:        screened(screenCreatePartitions, "ALTER on each topic"),
	kmsg.DescribeConfigs:         inHandler("DESCRIBE_CONFIGS on each topic or group; on the cluster for other resources"),
	kmsg.AlterConfigs:            inHandler("ALTER_CONFIGS on each topic or group; on the cluster for other resources"),
	kmsg.IncrementalAlterConfigs: inHandler("as AlterConfigs; CLUSTER_ACTION on the cluster for a controller's loggers"),
	kmsg.ListConfigResources:     onCluster(acl.DescribeConfigs),

	// Groups.
	kmsg.FindCoordinator: inHandler("DESCRIBE on each group or transactional ID; CLUSTER_ACTION on the cluster for share partitions"),
	kmsg.JoinGroup:       onGroup(acl.Read, func(r *kmsg.JoinGroupRequest) *string { return &r.Group }),
	kmsg.SyncGroup:       onGroup(acl.Read, func(r *kmsg.SyncGroupRequest) *string { return &r.Group }),
	kmsg.Heartbeat:       onGroup(acl.Read, func(r *kmsg.HeartbeatRequest) *string { return &r.Group }),
	kmsg.LeaveGroup:      onGroup(acl.Read, func(r *kmsg.LeaveGroupRequest) *string { return &r.Group }),
	kmsg.OffsetCommit:    inHandler("READ on the group and each topic"),
	kmsg.OffsetFetch:     inHandler("DESCRIBE on each group and topic"),
	kmsg.OffsetDelete:    onGroup(acl.Delete, func(r *kmsg.OffsetDeleteRequest) *string { return &r.Group }).and("READ on each topic"),
	kmsg.ListGroups:      inHandler("DESCRIBE on the cluster, or on each group to be listed"),
	kmsg.DescribeGroups:  inHandler("DESCRIBE on each group"),
	kmsg.DeleteGroups:    inHandler("DELETE on each group"),

	kmsg.ConsumerGroupDescribe: inHandler("DESCRIBE on each group and its assigned topics"),
	kmsg.ConsumerGroupHeartbeat: onGroup(acl.Read, func(r *kmsg.ConsumerGroupHeartbeatRequest) *string { return &r.Group }).
		and("DESCRIBE on each subscribed topic; a regex matches only such topics"),

	kmsg.StreamsGroupDescribe:  inHandler("DESCRIBE on each group and its topology's topics"),
	kmsg.StreamsGroupHeartbeat: inHandler("READ on the group; DESCRIBE on the topology's topics; CREATE on missing internal topics or the cluster"),
	kmsg.StreamsGroupTopologyDescriptionUpdate: onGroup(acl.Read,
		func(r *kmsg.StreamsGroupTopologyDescriptionUpdateRequest) *string { return &r.Group }),

	kmsg.ShareGroupHeartbeat: onGroup(acl.Read, func(r *kmsg.ShareGroupHeartbeatRequest) *string { return &r.GroupID }).
		and("DESCRIBE on each subscribed topic"),
	kmsg.ShareGroupDescribe:        inHandler("DESCRIBE on each group and its assigned topics"),
	kmsg.ShareFetch:                onGroup(acl.Read, func(r *kmsg.ShareFetchRequest) *string { return r.GroupID }).and("READ on each topic"),
	kmsg.ShareAcknowledge:          onGroup(acl.Read, func(r *kmsg.ShareAcknowledgeRequest) *string { return r.GroupID }).and("READ on each topic"),
	kmsg.DescribeShareGroupOffsets: inHandler("DESCRIBE on each group and topic"),
	kmsg.AlterShareGroupOffsets:    inHandler("READ on the group and each topic"),
	kmsg.DeleteShareGroupOffsets:   inHandler("DELETE on the group; READ on each topic"),

	// Transactions.
	kmsg.InitProducerID:       inHandler("WRITE on the transactional ID; without one, WRITE on any topic or IDEMPOTENT_WRITE on the cluster"),
	kmsg.AddPartitionsToTxn:   inHandler("WRITE on the transactional ID and each topic; from version 4, CLUSTER_ACTION on the cluster"),
	kmsg.AddOffsetsToTxn:      inHandler("WRITE on the transactional ID; READ on the group"),
	kmsg.TxnOffsetCommit:      inHandler("WRITE on the transactional ID; READ on the group and each topic"),
	kmsg.EndTxn:               inHandler("WRITE on the transactional ID"),
	kmsg.WriteTxnMarkers:      inHandler("ALTER or CLUSTER_ACTION on the cluster"),
	kmsg.DescribeTransactions: inHandler("DESCRIBE on each transactional ID, and on each topic to be listed"),
	kmsg.ListTransactions:     inHandler("DESCRIBE on each transactional ID to be listed"),

	// Security and quotas.
	kmsg.DescribeACLs:                 onCluster(acl.Describe),
	kmsg.CreateACLs:                   onCluster(acl.Alter),
	kmsg.DeleteACLs:                   onCluster(acl.Alter),
	kmsg.DescribeUserSCRAMCredentials: onCluster(acl.Describe).refusedBy(describeUserScramCredentialsDenied),
	kmsg.AlterUserSCRAMCredentials:    onCluster(acl.Alter),
	kmsg.DescribeClientQuotas:         onCluster(acl.DescribeConfigs).refusedBy(codeOnly),
	kmsg.AlterClientQuotas:            onCluster(acl.AlterConfigs),
	kmsg.CreateDelegationToken:        inHandler("CREATE_TOKENS on the owner, if that is another user; for an access key, ALTER on the cluster"),
	kmsg.RenewDelegationToken:         byOwnership("none; the principal must be the token's owner or a renewer"),
	kmsg.ExpireDelegationToken:        byOwnership("as RenewDelegationToken; `sluice access-key delete` can use ALTER on the cluster instead"),
	kmsg.DescribeDelegationToken:      inHandler("none for a token's owner, requester and renewers; else DESCRIBE on the token, or DESCRIBE_TOKENS on its owner"),

	// Cluster administration.
	kmsg.AlterReplicaLogDirs:        inHandler("ALTER on the cluster"),
	kmsg.DescribeLogDirs:            onCluster(acl.Describe),
	kmsg.ElectLeaders:               onCluster(acl.Alter),
	kmsg.AlterPartitionAssignments:  onCluster(acl.Alter),
	kmsg.ListPartitionReassignments: onCluster(acl.Describe),
	kmsg.UpdateFeatures:             onCluster(acl.Alter),
	kmsg.UnregisterBroker:           onCluster(acl.Alter),
	kmsg.UnregisterController:       onCluster(acl.Alter),
	kmsg.DescribeQuorum:             onCluster(acl.Describe).refusedBy(defaultMessage),
	kmsg.AddRaftVoter:               onCluster(acl.Alter).refusedBy(defaultMessage),
	kmsg.RemoveRaftVoter:            onCluster(acl.Alter).refusedBy(defaultMessage),

	// Between nodes.
	noderpc.Key:                     onCluster(acl.ClusterAction),
	kmsg.Vote:                       onCluster(acl.ClusterAction),
	kmsg.BeginQuorumEpoch:           onCluster(acl.ClusterAction),
	kmsg.EndQuorumEpoch:             onCluster(acl.ClusterAction),
	kmsg.FetchSnapshot:              onCluster(acl.ClusterAction),
	kmsg.UpdateRaftVoter:            onCluster(acl.ClusterAction),
	kmsg.Envelope:                   onCluster(acl.ClusterAction).and("the inner request is checked as its client"),
	kmsg.BrokerRegistration:         onCluster(acl.ClusterAction),
	kmsg.BrokerHeartbeat:            onCluster(acl.ClusterAction),
	kmsg.ControllerRegistration:     onCluster(acl.ClusterAction),
	kmsg.AssignReplicasToDirs:       onCluster(acl.ClusterAction),
	kmsg.AlterPartition:             onCluster(acl.ClusterAction),
	kmsg.AllocateProducerIDs:        onCluster(acl.ClusterAction),
	kmsg.InitializeShareGroupState:  inHandler("CLUSTER_ACTION on the cluster"),
	kmsg.ReadShareGroupState:        inHandler("CLUSTER_ACTION on the cluster"),
	kmsg.WriteShareGroupState:       inHandler("CLUSTER_ACTION on the cluster"),
	kmsg.DeleteShareGroupState:      inHandler("CLUSTER_ACTION on the cluster"),
	kmsg.ReadShareGroupStateSummary: inHandler("CLUSTER_ACTION on the cluster"),
}

// controllerAccessRules override accessRules on controller listeners.
var controllerAccessRules = map[kmsg.Key]accessRule{
	kmsg.Fetch:           onCluster(acl.ClusterAction).refusedBy(metadataFetchDenied),
	kmsg.DescribeCluster: onCluster(acl.Alter),
}
