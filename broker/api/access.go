package api

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/api/pipeline"
	"sluice/broker/peer/noderpc"
	"sluice/internal/auth/acl"
	"sluice/replication/metadata"
)

// accessRules declares the rights that each API requires, as in Kafka. docs/reference/apis.md is generated
// from it. With an authorizer, an API that is missing here is refused.
var accessRules = map[kmsg.Key]pipeline.AccessRule{
	kmsg.ApiVersions:      pipeline.Public,
	kmsg.SASLHandshake:    pipeline.Public,
	kmsg.SASLAuthenticate: pipeline.Public,
	kmsg.DescribeCluster:  pipeline.InHandler("none; DESCRIBE on the cluster for its authorized operations"),

	// Client telemetry.
	kmsg.GetTelemetrySubscriptions: pipeline.Public,
	kmsg.PushTelemetry:             pipeline.Public,

	// Records.
	kmsg.Produce:              pipeline.InHandler("WRITE on each topic, and on the transactional ID"),
	kmsg.Fetch:                pipeline.InHandler("READ on each topic; followers need CLUSTER_ACTION on the cluster instead"),
	kmsg.ListOffsets:          pipeline.Screened(screenListOffsets, "DESCRIBE on each topic"),
	kmsg.OffsetForLeaderEpoch: pipeline.InHandler("DESCRIBE on each topic, or CLUSTER_ACTION on the cluster"),
	kmsg.DeleteRecords:        pipeline.InHandler("DELETE on each topic"),
	kmsg.DescribeProducers:    pipeline.InHandler("READ on each topic"),

	// Topics and configs.
	kmsg.Metadata:                pipeline.InHandler("DESCRIBE on each topic; auto-creation needs CREATE on the topic or the cluster"),
	kmsg.DescribeTopicPartitions: pipeline.InHandler("DESCRIBE on each topic"),
	kmsg.CreateTopics:            pipeline.Screened(screenCreateTopics, "CREATE on each topic or the cluster; DESCRIBE_CONFIGS to see the topic's configs"),
	kmsg.DeleteTopics:            pipeline.Screened(screenDeleteTopics, "DELETE on each topic or the cluster"),
	kmsg.CreatePartitions:        pipeline.Screened(screenCreatePartitions, "ALTER on each topic"),
	kmsg.DescribeConfigs:         pipeline.InHandler("DESCRIBE_CONFIGS on each topic or group, or DESCRIBE for a topic's attached schemas; on the cluster for other resources"),
	kmsg.AlterConfigs:            pipeline.InHandler("ALTER_CONFIGS on each topic or group; on the cluster for other resources"),
	kmsg.IncrementalAlterConfigs: pipeline.InHandler("as AlterConfigs; CLUSTER_ACTION on the cluster for a controller's loggers"),
	kmsg.ListConfigResources:     pipeline.OnCluster(acl.DescribeConfigs),

	// Groups.
	kmsg.FindCoordinator: pipeline.InHandler("DESCRIBE on each group or transactional ID; CLUSTER_ACTION on the cluster for share partitions"),
	kmsg.JoinGroup:       pipeline.OnGroup(acl.Read, func(r *kmsg.JoinGroupRequest) *string { return &r.Group }),
	kmsg.SyncGroup:       pipeline.OnGroup(acl.Read, func(r *kmsg.SyncGroupRequest) *string { return &r.Group }),
	kmsg.Heartbeat:       pipeline.OnGroup(acl.Read, func(r *kmsg.HeartbeatRequest) *string { return &r.Group }),
	kmsg.LeaveGroup:      pipeline.OnGroup(acl.Read, func(r *kmsg.LeaveGroupRequest) *string { return &r.Group }),
	kmsg.OffsetCommit:    pipeline.InHandler("READ on the group and each topic"),
	kmsg.OffsetFetch:     pipeline.InHandler("DESCRIBE on each group and topic"),
	kmsg.OffsetDelete:    pipeline.OnGroup(acl.Delete, func(r *kmsg.OffsetDeleteRequest) *string { return &r.Group }).And("READ on each topic"),
	kmsg.ListGroups:      pipeline.InHandler("DESCRIBE on the cluster, or on each group to be listed"),
	kmsg.DescribeGroups:  pipeline.InHandler("DESCRIBE on each group"),
	kmsg.DeleteGroups:    pipeline.InHandler("DELETE on each group"),

	kmsg.ConsumerGroupDescribe: pipeline.InHandler("DESCRIBE on each group and its assigned topics"),
	kmsg.ConsumerGroupHeartbeat: pipeline.OnGroup(acl.Read, func(r *kmsg.ConsumerGroupHeartbeatRequest) *string { return &r.Group }).
		And("DESCRIBE on each subscribed topic; a regex matches only such topics"),

	kmsg.StreamsGroupDescribe:  pipeline.InHandler("DESCRIBE on each group and its topology's topics"),
	kmsg.StreamsGroupHeartbeat: pipeline.InHandler("READ on the group; DESCRIBE on the topology's topics; CREATE on missing internal topics or the cluster"),
	kmsg.StreamsGroupTopologyDescriptionUpdate: pipeline.OnGroup(acl.Read,
		func(r *kmsg.StreamsGroupTopologyDescriptionUpdateRequest) *string { return &r.Group }),

	kmsg.ShareGroupHeartbeat: pipeline.OnGroup(acl.Read, func(r *kmsg.ShareGroupHeartbeatRequest) *string { return &r.GroupID }).
		And("DESCRIBE on each subscribed topic"),
	kmsg.ShareGroupDescribe:        pipeline.InHandler("DESCRIBE on each group and its assigned topics"),
	kmsg.ShareFetch:                pipeline.OnGroup(acl.Read, func(r *kmsg.ShareFetchRequest) *string { return r.GroupID }).And("READ on each topic"),
	kmsg.ShareAcknowledge:          pipeline.OnGroup(acl.Read, func(r *kmsg.ShareAcknowledgeRequest) *string { return r.GroupID }).And("READ on each topic"),
	kmsg.DescribeShareGroupOffsets: pipeline.InHandler("DESCRIBE on each group and topic"),
	kmsg.AlterShareGroupOffsets:    pipeline.InHandler("READ on the group and each topic"),
	kmsg.DeleteShareGroupOffsets:   pipeline.InHandler("DELETE on the group; READ on each topic"),

	// Transactions.
	kmsg.InitProducerID:       pipeline.InHandler("WRITE on the transactional ID; without one, WRITE on any topic or IDEMPOTENT_WRITE on the cluster"),
	kmsg.AddPartitionsToTxn:   pipeline.InHandler("WRITE on the transactional ID and each topic; from version 4, CLUSTER_ACTION on the cluster"),
	kmsg.AddOffsetsToTxn:      pipeline.InHandler("WRITE on the transactional ID; READ on the group"),
	kmsg.TxnOffsetCommit:      pipeline.InHandler("WRITE on the transactional ID; READ on the group and each topic"),
	kmsg.EndTxn:               pipeline.InHandler("WRITE on the transactional ID"),
	kmsg.WriteTxnMarkers:      pipeline.InHandler("ALTER or CLUSTER_ACTION on the cluster"),
	kmsg.DescribeTransactions: pipeline.InHandler("DESCRIBE on each transactional ID, and on each topic to be listed"),
	kmsg.ListTransactions:     pipeline.InHandler("DESCRIBE on each transactional ID to be listed"),

	// Security and quotas.
	kmsg.DescribeACLs:                 pipeline.OnCluster(acl.Describe),
	kmsg.CreateACLs:                   pipeline.OnCluster(acl.Alter),
	kmsg.DeleteACLs:                   pipeline.OnCluster(acl.Alter),
	kmsg.DescribeUserSCRAMCredentials: pipeline.OnCluster(acl.Describe).RefusedBy(describeUserScramCredentialsDenied),
	kmsg.AlterUserSCRAMCredentials:    pipeline.OnCluster(acl.Alter),
	kmsg.DescribeClientQuotas:         pipeline.OnCluster(acl.DescribeConfigs).RefusedBy(codeOnly),
	kmsg.AlterClientQuotas:            pipeline.OnCluster(acl.AlterConfigs),
	kmsg.CreateDelegationToken:        pipeline.InHandler("CREATE_TOKENS on the owner, if that is another user; for an access key, ALTER on the cluster"),
	kmsg.RenewDelegationToken:         pipeline.ByOwnership("none; the principal must be the token's owner or a renewer"),
	kmsg.ExpireDelegationToken:        pipeline.ByOwnership("as RenewDelegationToken; `sluice access-key delete` can use ALTER on the cluster instead"),
	kmsg.DescribeDelegationToken:      pipeline.InHandler("none for a token's owner, requester and renewers; else DESCRIBE on the token, or DESCRIBE_TOKENS on its owner"),

	// Cluster administration.
	kmsg.AlterReplicaLogDirs:        pipeline.InHandler("ALTER on the cluster"),
	kmsg.DescribeLogDirs:            pipeline.OnCluster(acl.Describe),
	kmsg.ElectLeaders:               pipeline.OnCluster(acl.Alter),
	kmsg.AlterPartitionAssignments:  pipeline.OnCluster(acl.Alter),
	kmsg.ListPartitionReassignments: pipeline.OnCluster(acl.Describe),
	kmsg.UpdateFeatures:             pipeline.OnCluster(acl.Alter),
	kmsg.UnregisterBroker:           pipeline.OnCluster(acl.Alter),
	kmsg.UnregisterController:       pipeline.OnCluster(acl.Alter),
	kmsg.DescribeQuorum:             pipeline.OnCluster(acl.Describe).RefusedBy(defaultMessage),
	kmsg.AddRaftVoter:               pipeline.OnCluster(acl.Alter).RefusedBy(defaultMessage),
	kmsg.RemoveRaftVoter:            pipeline.OnCluster(acl.Alter).RefusedBy(defaultMessage),

	// Between nodes.
	noderpc.Key:                     pipeline.OnCluster(acl.ClusterAction),
	kmsg.Vote:                       pipeline.OnCluster(acl.ClusterAction),
	kmsg.BeginQuorumEpoch:           pipeline.OnCluster(acl.ClusterAction),
	kmsg.EndQuorumEpoch:             pipeline.OnCluster(acl.ClusterAction),
	kmsg.FetchSnapshot:              pipeline.OnCluster(acl.ClusterAction),
	kmsg.UpdateRaftVoter:            pipeline.OnCluster(acl.ClusterAction),
	kmsg.Envelope:                   pipeline.OnCluster(acl.ClusterAction).And("the inner request is checked as its client"),
	kmsg.BrokerRegistration:         pipeline.OnCluster(acl.ClusterAction),
	kmsg.BrokerHeartbeat:            pipeline.OnCluster(acl.ClusterAction),
	kmsg.ControllerRegistration:     pipeline.OnCluster(acl.ClusterAction),
	kmsg.AssignReplicasToDirs:       pipeline.OnCluster(acl.ClusterAction),
	kmsg.AlterPartition:             pipeline.OnCluster(acl.ClusterAction),
	kmsg.AllocateProducerIDs:        pipeline.OnCluster(acl.ClusterAction),
	kmsg.InitializeShareGroupState:  pipeline.InHandler("CLUSTER_ACTION on the cluster"),
	kmsg.ReadShareGroupState:        pipeline.InHandler("CLUSTER_ACTION on the cluster"),
	kmsg.WriteShareGroupState:       pipeline.InHandler("CLUSTER_ACTION on the cluster"),
	kmsg.DeleteShareGroupState:      pipeline.InHandler("CLUSTER_ACTION on the cluster"),
	kmsg.ReadShareGroupStateSummary: pipeline.InHandler("CLUSTER_ACTION on the cluster"),
}

// controllerAccessRules override accessRules on controller listeners.
var controllerAccessRules = map[kmsg.Key]pipeline.AccessRule{
	kmsg.Fetch:           pipeline.OnCluster(acl.ClusterAction).RefusedBy(metadataFetchDenied),
	kmsg.DescribeCluster: pipeline.OnCluster(acl.Alter),
}

// codeOnly and defaultMessage refuse the APIs for which Kafka does not name the missing operation.
func codeOnly(request kmsg.Request, code int16, _ *string) kmsg.Response {
	return pipeline.Failed(request, code, nil)
}

func defaultMessage(request kmsg.Request, code int16, _ *string) kmsg.Response {
	return pipeline.Failed(request, code, new(metadata.ErrorText(kerr.TypedErrorForCode(code))))
}
