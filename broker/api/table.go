package api

import "github.com/twmb/franz-go/pkg/kmsg"

// rows is the only list of APIs. It drives dispatch, ApiVersions, fuzzing and docs/reference/apis.md. Version
// ranges are inclusive and fully supported. Rows default to broker listeners.
var rows = []row{
	//     key               min max  handler, and what bounds its response
	route(kmsg.Metadata, 0, 13, (*Handlers).metadata, reservedByHandler),
	route(kmsg.Produce, 0, 13, (*Handlers).produce, likeRequest).pipelined(),
	route(kmsg.Fetch, 0, 18, (*Handlers).fetch, ofRecords),
	route(kmsg.ListOffsets, 0, 11, (*Handlers).listOffsets, likeRequest),
	route(kmsg.OffsetCommit, 0, 10, (*Handlers).offsetCommit, likeRequest).pipelined(),
	route(kmsg.OffsetFetch, 0, 10, (*Handlers).offsetFetch, measured),
	route(kmsg.FindCoordinator, 0, 6, (*Handlers).findCoordinator, likeRequest),
	route(kmsg.JoinGroup, 0, 9, (*Handlers).joinGroup, ofOwnState),
	route(kmsg.Heartbeat, 0, 4, (*Handlers).heartbeat, likeRequest),
	route(kmsg.LeaveGroup, 0, 5, (*Handlers).leaveGroup, likeRequest),
	route(kmsg.SyncGroup, 0, 5, (*Handlers).syncGroup, ofOwnState),
	route(kmsg.DescribeGroups, 0, 6, (*Handlers).describeGroups, measured),
	route(kmsg.ListGroups, 0, 5, (*Handlers).listGroups, measured),
	route(kmsg.ConsumerGroupHeartbeat, 0, 1, (*Handlers).consumerGroupHeartbeat, ofOwnState),
	route(kmsg.ConsumerGroupDescribe, 0, 1, (*Handlers).consumerGroupDescribe, measured),
	route(kmsg.StreamsGroupHeartbeat, 0, 1, (*Handlers).streamsGroupHeartbeat, ofOwnState),
	route(kmsg.StreamsGroupDescribe, 0, 1, (*Handlers).streamsGroupDescribe, measured),
	route(kmsg.StreamsGroupTopologyDescriptionUpdate, 0, 0, (*Handlers).streamsGroupTopologyDescriptionUpdate, likeRequest),
	route(kmsg.DeleteRecords, 0, 2, (*Handlers).deleteRecords, likeRequest),
	route(kmsg.InitProducerID, 0, 5, (*Handlers).initProducerID, likeRequest),
	route(kmsg.AddPartitionsToTxn, 0, 5, (*Handlers).addPartitionsToTxn, likeRequest).pipelined(),
	route(kmsg.AddOffsetsToTxn, 0, 4, (*Handlers).addOffsetsToTxn, likeRequest),
	route(kmsg.EndTxn, 0, 5, (*Handlers).endTxn, likeRequest),
	route(kmsg.WriteTxnMarkers, 1, 2, (*Handlers).writeTxnMarkers, likeRequest).pipelined(),
	route(kmsg.TxnOffsetCommit, 0, 6, (*Handlers).txnOffsetCommit, likeRequest),
	route(kmsg.DescribeTransactions, 0, 0, (*Handlers).describeTransactions, measured),
	route(kmsg.ListTransactions, 0, 2, (*Handlers).listTransactions, measured),
	route(kmsg.OffsetForLeaderEpoch, 2, 4, (*Handlers).offsetForLeaderEpoch, likeRequest),
	route(kmsg.AlterReplicaLogDirs, 1, 2, (*Handlers).alterReplicaLogDirs, likeRequest),
	route(kmsg.DescribeLogDirs, 1, 5, (*Handlers).describeLogDirs, estimated(describeLogDirsBytes)),
	route(kmsg.DescribeProducers, 0, 0, (*Handlers).describeProducers, measured),
	route(kmsg.ApiVersions, 0, 5, (*Handlers).apiVersions, likeRequest).on(BrokerListener | ControllerListener),
	route(kmsg.CreateTopics, 0, 7, (*Handlers).createTopics, likeRequest).forwarded(createTopicsFailed),
	route(kmsg.DeleteTopics, 0, 6, (*Handlers).deleteTopics, likeRequest).forwarded(deleteTopicsFailed),
	route(kmsg.DescribeConfigs, 0, 4, (*Handlers).describeConfigs, estimated(describeConfigsBytes)).on(BrokerListener | ControllerListener),
	route(kmsg.AlterConfigs, 0, 2, (*Handlers).alterConfigs, likeRequest),
	route(kmsg.AlterConfigs, 0, 2, (*Handlers).alterConfigsOfCluster, likeRequest).on(ControllerListener).enveloped(),
	route(kmsg.CreatePartitions, 0, 3, (*Handlers).createPartitions, likeRequest).forwarded(createPartitionsFailed),
	route(kmsg.DeleteGroups, 0, 3, (*Handlers).deleteGroups, likeRequest),
	route(kmsg.ElectLeaders, 0, 2, (*Handlers).electLeaders, estimated(electLeadersBytes)).forwarded(electLeadersFailed),
	route(kmsg.AlterPartitionAssignments, 0, 1, (*Handlers).alterPartitionAssignments, likeRequest).forwarded(alterPartitionAssignmentsFailed),
	route(kmsg.ListPartitionReassignments, 0, 0, (*Handlers).listPartitionReassignments, estimated(listPartitionReassignmentsBytes)).forwarded(listPartitionReassignmentsFailed),
	route(kmsg.UpdateFeatures, 0, 2, (*Handlers).updateFeatures, likeRequest).forwarded(nil),
	route(kmsg.IncrementalAlterConfigs, 0, 1, (*Handlers).incrementalAlterConfigs, likeRequest),
	route(kmsg.IncrementalAlterConfigs, 0, 1, (*Handlers).incrementalAlterConfigsOfCluster, likeRequest).on(ControllerListener).enveloped(),
	route(kmsg.OffsetDelete, 0, 0, (*Handlers).offsetDelete, likeRequest),
	route(kmsg.DescribeCluster, 0, 2, (*Handlers).describeCluster, likeRequest).on(BrokerListener | ControllerListener),
	route(kmsg.UnregisterBroker, 0, 0, (*Handlers).unregisterBroker, likeRequest).forwarded(nil),
	route(kmsg.UnregisterController, 0, 0, (*Handlers).unregisterController, likeRequest).forwarded(nil),
	route(kmsg.ListConfigResources, 0, 1, (*Handlers).listConfigResources, measured),
	route(kmsg.DescribeTopicPartitions, 0, 0, (*Handlers).describeTopicPartitions, measured),

	// Share groups.
	route(kmsg.ShareGroupHeartbeat, 1, 1, (*Handlers).shareGroupHeartbeat, ofOwnState),
	route(kmsg.ShareGroupDescribe, 1, 1, (*Handlers).shareGroupDescribe, measured),
	route(kmsg.ShareFetch, 1, 2, (*Handlers).shareFetch, ofRecords).pipelined(),
	route(kmsg.ShareAcknowledge, 1, 2, (*Handlers).shareAcknowledge, likeRequest).pipelined(),
	route(kmsg.DescribeShareGroupOffsets, 0, 1, (*Handlers).describeShareGroupOffsets, measured),
	route(kmsg.AlterShareGroupOffsets, 0, 0, (*Handlers).alterShareGroupOffsets, likeRequest),
	route(kmsg.DeleteShareGroupOffsets, 0, 0, (*Handlers).deleteShareGroupOffsets, likeRequest),
	route(kmsg.InitializeShareGroupState, 0, 0, (*Handlers).initializeShareGroupState, likeRequest).pipelined(),
	route(kmsg.ReadShareGroupState, 0, 0, (*Handlers).readShareGroupState, ofOwnState).pipelined(),
	route(kmsg.WriteShareGroupState, 0, 1, (*Handlers).writeShareGroupState, likeRequest).pipelined(),
	route(kmsg.DeleteShareGroupState, 0, 0, (*Handlers).deleteShareGroupState, likeRequest).pipelined(),
	route(kmsg.ReadShareGroupStateSummary, 0, 1, (*Handlers).readShareGroupStateSummary, likeRequest).pipelined(),

	// Authentication.
	route(kmsg.SASLHandshake, 0, 1, (*Handlers).saslHandshake, likeRequest).on(BrokerListener | ControllerListener),
	route(kmsg.SASLAuthenticate, 0, 2, (*Handlers).saslAuthenticate, likeRequest).on(BrokerListener | ControllerListener),
	route(kmsg.DescribeUserSCRAMCredentials, 0, 0, (*Handlers).describeUserScramCredentials, measured).on(BrokerListener | ControllerListener),
	route(kmsg.AlterUserSCRAMCredentials, 0, 0, (*Handlers).alterUserScramCredentials, likeRequest).forwarded(alterUserScramCredentialsFailed),
	route(kmsg.CreateDelegationToken, 1, 3, (*Handlers).createDelegationToken, likeRequest).on(BrokerListener | ControllerListener).enveloped(),
	route(kmsg.RenewDelegationToken, 1, 2, (*Handlers).renewDelegationToken, likeRequest).on(BrokerListener | ControllerListener).enveloped(),
	route(kmsg.ExpireDelegationToken, 1, 2, (*Handlers).expireDelegationToken, likeRequest).on(BrokerListener | ControllerListener).enveloped(),
	route(kmsg.DescribeDelegationToken, 1, 3, (*Handlers).describeDelegationToken, measured).on(BrokerListener | ControllerListener),

	// Client telemetry.
	route(kmsg.GetTelemetrySubscriptions, 0, 0, (*Handlers).getTelemetrySubscriptions, likeRequest),
	route(kmsg.PushTelemetry, 0, 0, (*Handlers).pushTelemetry, likeRequest),

	// Quotas.
	route(kmsg.DescribeClientQuotas, 0, 1, (*Handlers).describeClientQuotas, measured),
	route(kmsg.AlterClientQuotas, 0, 1, (*Handlers).alterClientQuotas, likeRequest).forwarded(alterClientQuotasFailed),

	// ACLs.
	route(kmsg.DescribeACLs, 1, 3, (*Handlers).describeACLs, measured).on(BrokerListener | ControllerListener),
	route(kmsg.CreateACLs, 1, 3, (*Handlers).createACLs, likeRequest).forwarded(createACLsFailed),
	route(kmsg.DeleteACLs, 1, 3, (*Handlers).deleteACLs, ofOwnState).forwarded(deleteACLsFailed),

	// The metadata quorum.
	route(kmsg.Fetch, 4, 18, (*Handlers).fetchMetadata, ofRecords).on(ControllerListener),
	route(kmsg.Vote, 0, 2, (*Handlers).vote, likeRequest).on(ControllerListener),
	route(kmsg.BeginQuorumEpoch, 0, 1, (*Handlers).beginQuorumEpoch, likeRequest).on(ControllerListener),
	route(kmsg.EndQuorumEpoch, 0, 1, (*Handlers).endQuorumEpoch, likeRequest).on(ControllerListener),
	route(kmsg.DescribeQuorum, 0, 2, (*Handlers).describeQuorum, likeRequest).forwarded(nil),
	route(kmsg.FetchSnapshot, 0, 1, (*Handlers).fetchSnapshot, ofRecords).on(ControllerListener),
	route(kmsg.AddRaftVoter, 0, 1, (*Handlers).addRaftVoter, likeRequest).forwarded(nil),
	route(kmsg.RemoveRaftVoter, 0, 0, (*Handlers).removeRaftVoter, likeRequest).forwarded(nil),
	route(kmsg.UpdateRaftVoter, 0, 0, (*Handlers).updateRaftVoter, likeRequest).on(ControllerListener),

	// For the nodes of the cluster.
	route(kmsg.Envelope, 0, 0, (*Handlers).envelope, ofForwarded).on(ControllerListener),
	route(kmsg.BrokerRegistration, 0, 4, (*Handlers).brokerRegistration, likeRequest).on(ControllerListener),
	route(kmsg.BrokerHeartbeat, 0, 2, (*Handlers).brokerHeartbeat, likeRequest).on(ControllerListener),
	route(kmsg.ControllerRegistration, 0, 0, (*Handlers).controllerRegistration, likeRequest).on(ControllerListener),
	route(kmsg.AssignReplicasToDirs, 0, 0, (*Handlers).assignReplicasToDirs, likeRequest).on(ControllerListener),
	route(kmsg.AlterPartition, 2, 3, (*Handlers).alterPartition, likeRequest).on(ControllerListener),
	route(kmsg.AllocateProducerIDs, 0, 0, (*Handlers).allocateProducerIDs, likeRequest).on(ControllerListener),
}

// ListenerKind is a set of kinds of listeners.
type ListenerKind uint8

const (
	BrokerListener     ListenerKind = 1 << iota // for clients and other brokers
	ControllerListener                          // named in controller.listener.names
)

// row is one API.
type row struct {
	key        int16
	name       string
	min, max   int16               // versions served, inclusive
	listeners  ListenerKind        // that serve it
	newRequest func() kmsg.Request // allocates the handler's request type
	call       func(*Handlers, *Context, kmsg.Request) Reply
	response   responseRule

	// forward makes a broker send the request to the active controller in an Envelope. The same row
	// handles it there.
	forward bool
	// fromEnvelope allows the request inside an Envelope.
	fromEnvelope bool
	// overlaps lets the request start while earlier ones on its connection are pending.
	overlaps bool
	// failed builds the response for a request-level error.
	failed func(request kmsg.Request, code int16, message *string) kmsg.Response
}

// route creates a row. The handler receives only its own request type, in versions min to max.
// Taking the type from the handler instead of kmsg.RequestForKey lets the linker drop unsupported
// APIs.
func route[T any, Q interface {
	*T
	kmsg.Request
	Default()
}](key kmsg.Key, min, max int16, handler func(*Handlers, *Context, Q) Reply, response responseRule) row {
	return row{
		key: int16(key), name: key.Name(), min: min, max: max,
		listeners: BrokerListener, response: response,
		newRequest: func() kmsg.Request {
			request := Q(new(T))
			request.Default()
			return request
		},
		failed: failed,
		call: func(h *Handlers, c *Context, request kmsg.Request) Reply {
			return handler(h, c, request.(Q))
		},
	}
}

// on sets the listener kinds that serve the row.
func (r row) on(listeners ListenerKind) row {
	r.listeners = listeners
	return r
}

// named names a row whose key kmsg does not know.
func (r row) named(name string) row {
	r.name = name
	return r
}

// enveloped allows the request inside an Envelope.
func (r row) enveloped() row {
	r.fromEnvelope = true
	return r
}

// pipelined exempts an API from waiting for the earlier requests of its connection. That suits
// requests whose throughput matters and whose response reports only their own outcome.
func (r row) pipelined() row {
	r.overlaps = true
	return r
}

// forwarded marks an API that only the active controller handles. failed builds error responses
// that need more than a top-level code.
func (r row) forwarded(failed func(request kmsg.Request, code int16, message *string) kmsg.Response) row {
	r = r.on(BrokerListener | ControllerListener).enveloped()
	r.forward = true
	if failed != nil {
		r.failed = failed
	}
	return r
}

// index finds rows by API key.
type index []*row

// indexRows builds the index for one listener kind.
func indexRows(rows []row, kind ListenerKind) index {
	table := make(index, kmsg.MaxKey+1)
	for i := range rows {
		if rows[i].listeners&kind != 0 {
			table[rows[i].key] = &rows[i]
		}
	}
	return table
}

// find returns nil for a key that has no row.
func (t index) find(key int16) *row {
	if key < 0 || int(key) >= len(t) {
		return nil
	}
	return t[key]
}

// findOrPrivate is find, and also knows NodeCall.
func (t index) findOrPrivate(key int16) *row {
	if key == nodeCallRow.key {
		return &nodeCallRow
	}
	return t.find(key)
}
