package api

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/api/pipeline"
	"sluice/broker/peer/noderpc"
)

// rows returns the only list of APIs. It drives dispatch, ApiVersions, fuzzing and docs/reference/apis.md. Version
// ranges are inclusive and fully supported. Rows default to broker listeners.
func (h *Handlers) rows() []pipeline.Row {
	rows := []pipeline.Row{
		//     key               min max  handler, and what bounds its response
		pipeline.NewRow(kmsg.Metadata, 0, 13, h.metadata, pipeline.ReservedByHandler),
		pipeline.NewRow(kmsg.Produce, 0, 13, h.producing.Serve, pipeline.LikeRequest).Pipelined(),
		pipeline.NewRow(kmsg.Fetch, 0, 18, h.fetching.Serve, pipeline.OfRecords),
		pipeline.NewRow(kmsg.ListOffsets, 0, 11, h.listOffsets, pipeline.LikeRequest),
		pipeline.NewRow(kmsg.OffsetCommit, 0, 10, h.offsetCommit, pipeline.LikeRequest).Pipelined(),
		pipeline.NewRow(kmsg.OffsetFetch, 0, 10, h.offsetFetch, pipeline.Measured),
		pipeline.NewRow(kmsg.FindCoordinator, 0, 6, h.findCoordinator, pipeline.LikeRequest),
		pipeline.NewRow(kmsg.JoinGroup, 0, 9, h.joinGroup, pipeline.OfOwnState),
		pipeline.NewRow(kmsg.Heartbeat, 0, 4, h.heartbeat, pipeline.LikeRequest),
		pipeline.NewRow(kmsg.LeaveGroup, 0, 5, h.leaveGroup, pipeline.LikeRequest),
		pipeline.NewRow(kmsg.SyncGroup, 0, 5, h.syncGroup, pipeline.OfOwnState),
		pipeline.NewRow(kmsg.DescribeGroups, 0, 6, h.describeGroups, pipeline.Measured),
		pipeline.NewRow(kmsg.ListGroups, 0, 5, h.listGroups, pipeline.Measured),
		pipeline.NewRow(kmsg.ConsumerGroupHeartbeat, 0, 1, h.consumerGroupHeartbeat, pipeline.OfOwnState),
		pipeline.NewRow(kmsg.ConsumerGroupDescribe, 0, 1, h.consumerGroupDescribe, pipeline.Measured),
		pipeline.NewRow(kmsg.StreamsGroupHeartbeat, 0, 1, h.streamsGroupHeartbeat, pipeline.OfOwnState),
		pipeline.NewRow(kmsg.StreamsGroupDescribe, 0, 1, h.streamsGroupDescribe, pipeline.Measured),
		pipeline.NewRow(kmsg.StreamsGroupTopologyDescriptionUpdate, 0, 0, h.streamsGroupTopologyDescriptionUpdate, pipeline.LikeRequest),
		pipeline.NewRow(kmsg.DeleteRecords, 0, 2, h.deleteRecords, pipeline.LikeRequest),
		pipeline.NewRow(kmsg.InitProducerID, 0, 5, h.initProducerID, pipeline.LikeRequest),
		pipeline.NewRow(kmsg.AddPartitionsToTxn, 0, 5, h.addPartitionsToTxn, pipeline.LikeRequest).Pipelined(),
		pipeline.NewRow(kmsg.AddOffsetsToTxn, 0, 4, h.addOffsetsToTxn, pipeline.LikeRequest),
		pipeline.NewRow(kmsg.EndTxn, 0, 5, h.endTxn, pipeline.LikeRequest),
		pipeline.NewRow(kmsg.WriteTxnMarkers, 1, 2, h.writeTxnMarkers, pipeline.LikeRequest).Pipelined(),
		pipeline.NewRow(kmsg.TxnOffsetCommit, 0, 6, h.txnOffsetCommit, pipeline.LikeRequest),
		pipeline.NewRow(kmsg.DescribeTransactions, 0, 0, h.describeTransactions, pipeline.Measured),
		pipeline.NewRow(kmsg.ListTransactions, 0, 2, h.listTransactions, pipeline.Measured),
		pipeline.NewRow(kmsg.OffsetForLeaderEpoch, 2, 4, h.offsetForLeaderEpoch, pipeline.LikeRequest),
		pipeline.NewRow(kmsg.AlterReplicaLogDirs, 1, 2, h.alterReplicaLogDirs, pipeline.LikeRequest),
		pipeline.NewRow(kmsg.DescribeLogDirs, 1, 5, h.describeLogDirs, pipeline.Estimated(h.describeLogDirsBytes)),
		pipeline.NewRow(kmsg.DescribeProducers, 0, 0, h.describeProducers, pipeline.Measured),
		pipeline.NewRow(kmsg.ApiVersions, 0, 5, h.apiVersions, pipeline.LikeRequest).On(pipeline.BrokerListener | pipeline.ControllerListener),
		pipeline.NewRow(kmsg.CreateTopics, 0, 7, h.createTopics, pipeline.LikeRequest).Forwarded(createTopicsFailed),
		pipeline.NewRow(kmsg.DeleteTopics, 0, 6, h.deleteTopics, pipeline.LikeRequest).Forwarded(deleteTopicsFailed),
		pipeline.NewRow(kmsg.DescribeConfigs, 0, 4, h.describeConfigs, pipeline.Estimated(h.describeConfigsBytes)).On(pipeline.BrokerListener | pipeline.ControllerListener),
		pipeline.NewRow(kmsg.AlterConfigs, 0, 2, h.alterConfigs, pipeline.LikeRequest),
		pipeline.NewRow(kmsg.AlterConfigs, 0, 2, h.alterConfigsOfCluster, pipeline.LikeRequest).On(pipeline.ControllerListener).Enveloped(),
		pipeline.NewRow(kmsg.CreatePartitions, 0, 3, h.createPartitions, pipeline.LikeRequest).Forwarded(createPartitionsFailed),
		pipeline.NewRow(kmsg.DeleteGroups, 0, 3, h.deleteGroups, pipeline.LikeRequest),
		pipeline.NewRow(kmsg.ElectLeaders, 0, 2, h.electLeaders, pipeline.Estimated(h.electLeadersBytes)).Forwarded(electLeadersFailed),
		pipeline.NewRow(kmsg.AlterPartitionAssignments, 0, 1, h.alterPartitionAssignments, pipeline.LikeRequest).Forwarded(alterPartitionAssignmentsFailed),
		pipeline.NewRow(kmsg.ListPartitionReassignments, 0, 0, h.listPartitionReassignments, pipeline.Estimated(h.listPartitionReassignmentsBytes)).Forwarded(listPartitionReassignmentsFailed),
		pipeline.NewRow(kmsg.UpdateFeatures, 0, 2, h.updateFeatures, pipeline.LikeRequest).Forwarded(nil),
		pipeline.NewRow(kmsg.IncrementalAlterConfigs, 0, 1, h.incrementalAlterConfigs, pipeline.LikeRequest),
		pipeline.NewRow(kmsg.IncrementalAlterConfigs, 0, 1, h.incrementalAlterConfigsOfCluster, pipeline.LikeRequest).On(pipeline.ControllerListener).Enveloped(),
		pipeline.NewRow(kmsg.OffsetDelete, 0, 0, h.offsetDelete, pipeline.LikeRequest),
		pipeline.NewRow(kmsg.DescribeCluster, 0, 2, h.describeCluster, pipeline.LikeRequest).On(pipeline.BrokerListener | pipeline.ControllerListener),
		pipeline.NewRow(kmsg.UnregisterBroker, 0, 0, h.unregisterBroker, pipeline.LikeRequest).Forwarded(nil),
		pipeline.NewRow(kmsg.UnregisterController, 0, 0, h.unregisterController, pipeline.LikeRequest).Forwarded(nil),
		pipeline.NewRow(kmsg.ListConfigResources, 0, 1, h.listConfigResources, pipeline.Measured),
		pipeline.NewRow(kmsg.DescribeTopicPartitions, 0, 0, h.describeTopicPartitions, pipeline.Measured),

		// Share groups.
		pipeline.NewRow(kmsg.ShareGroupHeartbeat, 1, 1, h.shareGroupHeartbeat, pipeline.OfOwnState),
		pipeline.NewRow(kmsg.ShareGroupDescribe, 1, 1, h.shareGroupDescribe, pipeline.Measured),
		pipeline.NewRow(kmsg.ShareFetch, 1, 2, h.shareFetch, pipeline.OfRecords).Pipelined(),
		pipeline.NewRow(kmsg.ShareAcknowledge, 1, 2, h.shareAcknowledge, pipeline.LikeRequest).Pipelined(),
		pipeline.NewRow(kmsg.DescribeShareGroupOffsets, 0, 1, h.describeShareGroupOffsets, pipeline.Measured),
		pipeline.NewRow(kmsg.AlterShareGroupOffsets, 0, 0, h.alterShareGroupOffsets, pipeline.LikeRequest),
		pipeline.NewRow(kmsg.DeleteShareGroupOffsets, 0, 0, h.deleteShareGroupOffsets, pipeline.LikeRequest),
		pipeline.NewRow(kmsg.InitializeShareGroupState, 0, 0, h.initializeShareGroupState, pipeline.LikeRequest).Pipelined(),
		pipeline.NewRow(kmsg.ReadShareGroupState, 0, 0, h.readShareGroupState, pipeline.OfOwnState).Pipelined(),
		pipeline.NewRow(kmsg.WriteShareGroupState, 0, 1, h.writeShareGroupState, pipeline.LikeRequest).Pipelined(),
		pipeline.NewRow(kmsg.DeleteShareGroupState, 0, 0, h.deleteShareGroupState, pipeline.LikeRequest).Pipelined(),
		pipeline.NewRow(kmsg.ReadShareGroupStateSummary, 0, 1, h.readShareGroupStateSummary, pipeline.LikeRequest).Pipelined(),

		// Authentication.
		pipeline.NewRow(kmsg.SASLHandshake, 0, 1, h.saslHandshake, pipeline.LikeRequest).On(pipeline.BrokerListener | pipeline.ControllerListener),
		pipeline.NewRow(kmsg.SASLAuthenticate, 0, 2, h.saslAuthenticate, pipeline.LikeRequest).On(pipeline.BrokerListener | pipeline.ControllerListener),
		pipeline.NewRow(kmsg.DescribeUserSCRAMCredentials, 0, 0, h.describeUserScramCredentials, pipeline.Measured).On(pipeline.BrokerListener | pipeline.ControllerListener),
		pipeline.NewRow(kmsg.AlterUserSCRAMCredentials, 0, 0, h.alterUserScramCredentials, pipeline.LikeRequest).Forwarded(alterUserScramCredentialsFailed),
		pipeline.NewRow(kmsg.CreateDelegationToken, 1, 3, h.createDelegationToken, pipeline.LikeRequest).On(pipeline.BrokerListener | pipeline.ControllerListener).Enveloped(),
		pipeline.NewRow(kmsg.RenewDelegationToken, 1, 2, h.renewDelegationToken, pipeline.LikeRequest).On(pipeline.BrokerListener | pipeline.ControllerListener).Enveloped(),
		pipeline.NewRow(kmsg.ExpireDelegationToken, 1, 2, h.expireDelegationToken, pipeline.LikeRequest).On(pipeline.BrokerListener | pipeline.ControllerListener).Enveloped(),
		pipeline.NewRow(kmsg.DescribeDelegationToken, 1, 3, h.describeDelegationToken, pipeline.Measured).On(pipeline.BrokerListener | pipeline.ControllerListener),

		// Client telemetry.
		pipeline.NewRow(kmsg.GetTelemetrySubscriptions, 0, 0, h.getTelemetrySubscriptions, pipeline.LikeRequest),
		pipeline.NewRow(kmsg.PushTelemetry, 0, 0, h.pushTelemetry, pipeline.LikeRequest),

		// Quotas.
		pipeline.NewRow(kmsg.DescribeClientQuotas, 0, 1, h.describeClientQuotas, pipeline.Measured),
		pipeline.NewRow(kmsg.AlterClientQuotas, 0, 1, h.alterClientQuotas, pipeline.LikeRequest).Forwarded(alterClientQuotasFailed),

		// ACLs.
		pipeline.NewRow(kmsg.DescribeACLs, 1, 3, h.describeACLs, pipeline.Measured).On(pipeline.BrokerListener | pipeline.ControllerListener),
		pipeline.NewRow(kmsg.CreateACLs, 1, 3, h.createACLs, pipeline.LikeRequest).Forwarded(createACLsFailed),
		pipeline.NewRow(kmsg.DeleteACLs, 1, 3, h.deleteACLs, pipeline.OfOwnState).Forwarded(deleteACLsFailed),

		// The metadata quorum.
		pipeline.NewRow(kmsg.Fetch, 4, 18, h.fetchMetadata, pipeline.OfRecords).On(pipeline.ControllerListener),
		pipeline.NewRow(kmsg.Vote, 0, 2, h.vote, pipeline.LikeRequest).On(pipeline.ControllerListener),
		pipeline.NewRow(kmsg.BeginQuorumEpoch, 0, 1, h.beginQuorumEpoch, pipeline.LikeRequest).On(pipeline.ControllerListener),
		pipeline.NewRow(kmsg.EndQuorumEpoch, 0, 1, h.endQuorumEpoch, pipeline.LikeRequest).On(pipeline.ControllerListener),
		pipeline.NewRow(kmsg.DescribeQuorum, 0, 2, h.describeQuorum, pipeline.LikeRequest).Forwarded(nil),
		pipeline.NewRow(kmsg.FetchSnapshot, 0, 1, h.fetchSnapshot, pipeline.OfRecords).On(pipeline.ControllerListener),
		pipeline.NewRow(kmsg.AddRaftVoter, 0, 1, h.addRaftVoter, pipeline.LikeRequest).Forwarded(nil),
		pipeline.NewRow(kmsg.RemoveRaftVoter, 0, 0, h.removeRaftVoter, pipeline.LikeRequest).Forwarded(nil),
		pipeline.NewRow(kmsg.UpdateRaftVoter, 0, 0, h.updateRaftVoter, pipeline.LikeRequest).On(pipeline.ControllerListener),

		// For the nodes of the cluster.
		pipeline.NewRow(kmsg.Envelope, 0, 0, h.envelope, pipeline.OfForwarded).On(pipeline.ControllerListener),
		pipeline.NewRow(kmsg.BrokerRegistration, 0, 4, h.brokerRegistration, pipeline.LikeRequest).On(pipeline.ControllerListener),
		pipeline.NewRow(kmsg.BrokerHeartbeat, 0, 2, h.brokerHeartbeat, pipeline.LikeRequest).On(pipeline.ControllerListener),
		pipeline.NewRow(kmsg.ControllerRegistration, 0, 0, h.controllerRegistration, pipeline.LikeRequest).On(pipeline.ControllerListener),
		pipeline.NewRow(kmsg.AssignReplicasToDirs, 0, 0, h.assignReplicasToDirs, pipeline.LikeRequest).On(pipeline.ControllerListener),
		pipeline.NewRow(kmsg.AlterPartition, 2, 3, h.alterPartition, pipeline.LikeRequest).On(pipeline.ControllerListener),
		pipeline.NewRow(kmsg.AllocateProducerIDs, 0, 0, h.allocateProducerIDs, pipeline.LikeRequest).On(pipeline.ControllerListener),
		// Clients see neither this one nor a difference in ApiVersions.
		pipeline.NewRow(noderpc.Key, 0, 0, h.callee.Serve, pipeline.OfForwarded).On(pipeline.BrokerListener | pipeline.ControllerListener).Named(noderpc.Name).Pipelined(),
	}
	for i, r := range rows {
		rule := accessRules[kmsg.Key(r.Key)]
		rows[i] = r.Requiring(rule, rule)
		if own, differs := controllerAccessRules[kmsg.Key(r.Key)]; differs {
			rows[i] = r.Requiring(rule, own)
		}
	}
	return rows
}

// Rows returns the rows of Kafka's APIs, to be read but not served.
func Rows() []pipeline.Row {
	return slices.DeleteFunc(new(Handlers).rows(), func(r pipeline.Row) bool { return r.Key > kmsg.MaxKey })
}
