package tests

import (
	"fmt"
	"net"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/api/pipeline"
	"sluice/broker/brokertest"
	"sluice/broker/brokertest/apitest"
	"sluice/internal/auth/acl"
	"sluice/protocol/codec"
	"sluice/protocol/frame"
	"sluice/protocol/record"
)

// A demand is a right that a handler must check itself. The test takes that right, and no other, from
// a user, and expects the user's request to be refused.
type demand struct {
	anyOf        []acl.Action // each of them would suffice
	since, until int16        // versions, inclusive; 0 for no limit
	adjust       func(kmsg.Request)
	// shows reports whether a response has the protected part. It is set if that part is omitted
	// without an error.
	shows func(kmsg.Response) bool
}

func needs(anyOf ...acl.Action) demand { return demand{anyOf: anyOf} }

func onTopic(op acl.Operation) demand       { return needs(op.On(acl.Topic, "*")) }
func onGroup(op acl.Operation) demand       { return needs(op.On(acl.Group, "*")) }
func onTransaction(op acl.Operation) demand { return needs(op.On(acl.TransactionalID, "*")) }
func onCluster(op acl.Operation) demand     { return needs(op.OnCluster()) }

func (d demand) versions(since, until int16) demand {
	d.since, d.until = since, until
	return d
}

func when[Q kmsg.Request](d demand, adjust func(Q)) demand {
	d.adjust = func(r kmsg.Request) { adjust(r.(Q)) }
	return d
}

func toSee[R kmsg.Response](d demand, shows func(R) bool) demand {
	d.shows = func(r kmsg.Response) bool { return shows(r.(R)) }
	return d
}

// demands must have an entry for each API whose rule in accessRules leaves a check to the handler.
var demands = map[kmsg.Key][]demand{
	kmsg.Produce: {
		onTopic(acl.Write),
		when(onTransaction(acl.Write).versions(3, 0), func(r *kmsg.ProduceRequest) { r.Topics[0].Partitions[0].Records = transactionalBatch() }),
	},
	kmsg.Fetch: {
		when(onTopic(acl.Read), func(r *kmsg.FetchRequest) { r.ReplicaID, r.ForgottenTopics = -1, nil }),
		when(onCluster(acl.ClusterAction), func(r *kmsg.FetchRequest) { r.ReplicaID, r.ReplicaState.ID, r.ForgottenTopics = 2, 2, nil }),
	},
	kmsg.OffsetForLeaderEpoch: {needs(acl.Describe.On(acl.Topic, "*"), acl.ClusterAction.OnCluster())},
	kmsg.DeleteRecords:        {onTopic(acl.Delete)},
	kmsg.DescribeProducers:    {onTopic(acl.Read)},

	kmsg.Metadata: {
		onTopic(acl.Describe),
		when(needs(acl.Create.On(acl.Topic, "*"), acl.Create.OnCluster()), func(r *kmsg.MetadataRequest) {
			r.Topics[0].Topic, r.AllowAutoTopicCreation = new("missing"), true
		}),
	},
	kmsg.DescribeTopicPartitions: {onTopic(acl.Describe)},
	kmsg.DescribeConfigs: configDemands(acl.DescribeConfigs, func(r *kmsg.DescribeConfigsRequest) (*kmsg.ConfigResourceType, *string) {
		return &r.Resources[0].ResourceType, &r.Resources[0].ResourceName
	}),
	kmsg.AlterConfigs: configDemands(acl.AlterConfigs, func(r *kmsg.AlterConfigsRequest) (*kmsg.ConfigResourceType, *string) {
		return &r.Resources[0].ResourceType, &r.Resources[0].ResourceName
	}),
	kmsg.IncrementalAlterConfigs: configDemands(acl.AlterConfigs, func(r *kmsg.IncrementalAlterConfigsRequest) (*kmsg.ConfigResourceType, *string) {
		return &r.Resources[0].ResourceType, &r.Resources[0].ResourceName
	}),

	kmsg.FindCoordinator: {
		onGroup(acl.Describe),
		when(onTransaction(acl.Describe).versions(1, 0), func(r *kmsg.FindCoordinatorRequest) { r.CoordinatorType = 1 }),
		when(onCluster(acl.ClusterAction).versions(6, 0), func(r *kmsg.FindCoordinatorRequest) { r.CoordinatorType = 2 }),
	},
	kmsg.OffsetCommit:   {onGroup(acl.Read), onTopic(acl.Read)},
	kmsg.OffsetFetch:    {onGroup(acl.Describe), onTopic(acl.Describe)},
	kmsg.OffsetDelete:   {onTopic(acl.Read)},
	kmsg.DescribeGroups: {onGroup(acl.Describe)},
	kmsg.DeleteGroups:   {onGroup(acl.Delete)},
	kmsg.ListGroups: {toSee(
		when(needs(acl.Describe.On(acl.Group, "*"), acl.Describe.OnCluster()), func(r *kmsg.ListGroupsRequest) { r.StatesFilter, r.TypesFilter = nil, nil }),
		func(r *kmsg.ListGroupsResponse) bool { return len(r.Groups) > 0 })},

	kmsg.ConsumerGroupDescribe:     {onGroup(acl.Describe)},
	kmsg.ConsumerGroupHeartbeat:    {onTopic(acl.Describe)},
	kmsg.StreamsGroupDescribe:      {onGroup(acl.Describe)},
	kmsg.StreamsGroupHeartbeat:     {onGroup(acl.Read)},
	kmsg.ShareGroupHeartbeat:       {onTopic(acl.Describe)},
	kmsg.ShareGroupDescribe:        {onGroup(acl.Describe)},
	kmsg.DescribeShareGroupOffsets: {onGroup(acl.Describe), onTopic(acl.Describe)},
	kmsg.AlterShareGroupOffsets:    {onGroup(acl.Read), when(onTopic(acl.Read), func(r *kmsg.AlterShareGroupOffsetsRequest) { r.GroupID = "share" })},
	kmsg.DeleteShareGroupOffsets:   {onGroup(acl.Delete), when(onTopic(acl.Read), func(r *kmsg.DeleteShareGroupOffsetsRequest) { r.GroupID = "share" })},
	kmsg.ShareFetch: {when(onTopic(acl.Read), func(r *kmsg.ShareFetchRequest) {
		r.MaxRecords, r.MaxBytes, r.ForgottenTopicsData, r.Topics[0].Partitions[0].AcknowledgementBatches = 1, 1, nil, nil
	})},
	kmsg.ShareAcknowledge: {when(onTopic(acl.Read), func(r *kmsg.ShareAcknowledgeRequest) {
		r.MemberID, r.ShareSessionEpoch = new(fmt.Sprint("member", r.Version)), 1
		r.Topics[0].Partitions[0].AcknowledgementBatches[0].AcknowledgeTypes[0] = 1
	})},

	kmsg.InitProducerID: {
		onTransaction(acl.Write),
		when(needs(acl.Write.On(acl.Topic, "*"), acl.IdempotentWrite.OnCluster()), func(r *kmsg.InitProducerIDRequest) { r.TransactionalID = nil }),
	},
	kmsg.AddPartitionsToTxn: {onTransaction(acl.Write).versions(0, 3), onTopic(acl.Write).versions(0, 3), onCluster(acl.ClusterAction).versions(4, 0)},
	kmsg.AddOffsetsToTxn:    {onTransaction(acl.Write), onGroup(acl.Read)},
	kmsg.TxnOffsetCommit:    {onTransaction(acl.Write), onGroup(acl.Read), onTopic(acl.Read)},
	kmsg.EndTxn:             {onTransaction(acl.Write)},
	kmsg.WriteTxnMarkers:    {needs(acl.Alter.OnCluster(), acl.ClusterAction.OnCluster())},

	kmsg.DescribeTransactions: {onTransaction(acl.Describe)},
	kmsg.ListTransactions: {toSee(
		when(onTransaction(acl.Describe), func(r *kmsg.ListTransactionsRequest) { r.StateFilters, r.ProducerIDFilters = nil, nil }),
		func(r *kmsg.ListTransactionsResponse) bool { return len(r.TransactionStates) > 0 })},

	kmsg.CreateDelegationToken: {when(needs(acl.CreateTokens.On(acl.User, "*")).versions(3, 0),
		func(r *kmsg.CreateDelegationTokenRequest) { r.OwnerPrincipalType = new("User") })},
	kmsg.DescribeDelegationToken: {toSee(
		when(needs(acl.Describe.On(acl.DelegationToken, "*"), acl.DescribeTokens.On(acl.User, "*")), func(r *kmsg.DescribeDelegationTokenRequest) { r.Owners = nil }),
		func(r *kmsg.DescribeDelegationTokenResponse) bool { return len(r.TokenDetails) > 0 })},

	kmsg.AlterReplicaLogDirs: {onCluster(acl.Alter)},
	kmsg.DescribeCluster: {toSee(
		when(onCluster(acl.Describe), func(r *kmsg.DescribeClusterRequest) { r.IncludeClusterAuthorizedOperations = true }),
		func(r *kmsg.DescribeClusterResponse) bool { return r.ClusterAuthorizedOperations > 0 })},

	kmsg.InitializeShareGroupState:  {onCluster(acl.ClusterAction)},
	kmsg.ReadShareGroupState:        {onCluster(acl.ClusterAction)},
	kmsg.WriteShareGroupState:       {onCluster(acl.ClusterAction)},
	kmsg.DeleteShareGroupState:      {onCluster(acl.ClusterAction)},
	kmsg.ReadShareGroupStateSummary: {onCluster(acl.ClusterAction)},

	kmsg.Envelope: {when(onCluster(acl.Alter), func(r *kmsg.EnvelopeRequest) {
		r.RequestData = kmsg.NewRequestFormatter().AppendRequest(nil, &kmsg.UnregisterBrokerRequest{BrokerID: 9}, 1)[frame.LengthBytes:]
		r.RequestPrincipal, r.ClientHostAddress = (&kmsg.DefaultPrincipalData{Type: "User", Name: "alice"}).AppendTo(nil), make([]byte, net.IPv4len)
	})},
}

// configDemands returns the demands of a config API. resource locates a request's only resource.
func configDemands[Q kmsg.Request](op acl.Operation, resource func(Q) (*kmsg.ConfigResourceType, *string)) []demand {
	naming := func(d demand, kind kmsg.ConfigResourceType, name string) demand {
		return when(d, func(r Q) {
			itsKind, itsName := resource(r)
			*itsKind, *itsName = kind, name
		})
	}
	return []demand{onTopic(op), naming(onGroup(op), kmsg.ConfigResourceTypeGroupConfig, "t"), naming(onCluster(op), kmsg.ConfigResourceTypeBroker, "1")}
}

func transactionalBatch() []byte {
	options := record.Unattributed()
	options.Transactional, options.ProducerID, options.ProducerEpoch, options.BaseSequence = true, 1, 0, 0
	builder := record.NewBuilder(options)
	builder.Add(record.Record{})
	batch, _ := builder.Build()
	return batch
}

// TestHandlers_ConsultTheAuthorizer enforces the rules that the pipeline does not: it fails if a
// handler responds without asking the authorizer, asks for the wrong right, or ignores the answer.
func TestHandlers_ConsultTheAuthorizer(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := startSecuredNode(t)
		for kind, keys := range map[pipeline.ListenerKind][]kmsg.Key{pipeline.BrokerListener: apitest.CheckedOnBrokers, pipeline.ControllerListener: apitest.CheckedOnControllers} {
			served := n.succeed(n.alice[kind], &kmsg.ApiVersionsRequest{}).(*kmsg.ApiVersionsResponse).ApiKeys
			for _, key := range keys {
				i := slices.IndexFunc(served, func(s kmsg.ApiVersionsResponseApiKey) bool { return s.ApiKey == key.Int16() })
				if i < 0 || len(demands[key]) == 0 {
					t.Fatalf("the handler of %s checks access itself, so it must be advertised and have an entry in demands", key.Name())
				}
				for _, d := range demands[key] {
					n.probe(kind, served[i], d)
				}
			}
		}
	})
}

// securedNode has a topic, a group and a transactional ID named t, a share group, and admin's
// token. The user alice may do everything, except during a probe.
type securedNode struct {
	*brokertest.Separate
	admin   net.Conn
	alice   map[pipeline.ListenerKind]net.Conn
	topicID [16]byte
}

func startSecuredNode(t *testing.T) *securedNode {
	n := &securedNode{Separate: brokertest.NewSeparate(t, brokertest.Combined)}
	n.Secure("admin", "alice")
	n.Configure(map[string]string{
		"node.id": "1", "controller.quorum.voters": "1@node0:9093", // the requests name broker 1
		"delegation.token.secret.key": "secret", "offsets.topic.num.partitions": "1", "share.coordinator.state.topic.num.partitions": "1",
	})
	n.StartNodes()
	n.admin = n.logIn("node0:9092", "admin")
	n.alice = map[pipeline.ListenerKind]net.Conn{pipeline.BrokerListener: n.logIn("node0:9092", "alice"), pipeline.ControllerListener: n.logIn("node0:9093", "alice")}
	n.addACLs(acl.Allow, acl.All.OnCluster())
	for _, kind := range []acl.ResourceType{acl.Topic, acl.Group, acl.TransactionalID, acl.DelegationToken, acl.User} {
		n.addACLs(acl.Allow, acl.All.On(kind, "*"))
	}

	create := &kmsg.CreateTopicsRequest{Version: 7, TimeoutMillis: 1000, Topics: []kmsg.CreateTopicsRequestTopic{{Topic: "t", NumPartitions: 1, ReplicationFactor: 1}}}
	n.topicID = n.succeed(n.admin, create).(*kmsg.CreateTopicsResponse).Topics[0].TopicID
	n.succeed(n.admin, &kmsg.FindCoordinatorRequest{Version: 1, CoordinatorKey: "t"})
	n.succeed(n.admin, &kmsg.FindCoordinatorRequest{Version: 1, CoordinatorKey: "t", CoordinatorType: 1})
	n.succeed(n.admin, apitest.Sample(kmsg.OffsetCommit, 0, n.topicID))
	n.succeed(n.admin, &kmsg.InitProducerIDRequest{TransactionalID: new("t"), TransactionTimeoutMillis: 1000})
	n.succeed(n.admin, &kmsg.CreateDelegationTokenRequest{Version: 1})
	share := apitest.Sample(kmsg.AlterShareGroupOffsets, 0, n.topicID).(*kmsg.AlterShareGroupOffsetsRequest)
	share.GroupID = "share"
	n.succeed(n.admin, share)
	for _, member := range []string{"member1", "member2"} { // a session for each version of ShareAcknowledge
		n.succeed(n.alice[pipeline.BrokerListener], &kmsg.ShareFetchRequest{Version: 1, GroupID: new("t"), MemberID: &member})
	}
	return n
}

func (n *securedNode) logIn(address, user string) net.Conn {
	conn := n.Dial(address)
	n.succeed(conn, &kmsg.SASLHandshakeRequest{Version: 1, Mechanism: "PLAIN"})
	n.succeed(conn, &kmsg.SASLAuthenticateRequest{SASLAuthBytes: []byte("\x00" + user + "\x00secret")})
	return conn
}

// send returns a response, or the one inside it, and its errors.
func (n *securedNode) send(conn net.Conn, request kmsg.Request) (response kmsg.Response, errs []error) {
	n.Helper()
	response, err := apitest.Exchange(conn, request)
	if envelope, ok := response.(*kmsg.EnvelopeResponse); ok && envelope.ErrorCode == 0 {
		response = kmsg.NewPtrUnregisterBrokerResponse()
		_, body, _ := frame.ParseResponseHeader(envelope.ResponseData, response.Key(), 0)
		err = response.ReadFrom(body)
	}
	if err != nil {
		n.Fatal(err)
	}
	codec.EachCode(response, func(code int16) {
		if code != 0 {
			errs = append(errs, kerr.ErrorForCode(code))
		}
	})
	return response, errs
}

// succeed sends a request once the node is idle, so that no coordinator is still loading.
func (n *securedNode) succeed(conn net.Conn, request kmsg.Request) kmsg.Response {
	n.Helper()
	synctest.Wait()
	response, errs := n.send(conn, request)
	if len(errs) > 0 {
		n.Fatalf("%T: %v", request, errs)
	}
	return response
}

func (n *securedNode) addACLs(permission acl.Permission, actions ...acl.Action) {
	request := &kmsg.CreateACLsRequest{Version: 3}
	for _, a := range actions {
		b := acl.Binding{Type: a.Type, Pattern: acl.Literal, Name: a.Name, Principal: "User:alice", Host: "*", Operation: a.Operation, Permission: permission}
		request.Creations = append(request.Creations, b.Creation())
	}
	n.succeed(n.admin, request)
}

// probe sends an API's requests, in every version, while alice is denied one right.
func (n *securedNode) probe(kind pipeline.ListenerKind, served kmsg.ApiVersionsResponseApiKey, d demand) {
	key := kmsg.Key(served.ApiKey)
	each := func(check func(version int16, response kmsg.Response, errs []error)) {
		for version := max(served.MinVersion, d.since); version <= served.MaxVersion && (d.until == 0 || version <= d.until); version++ {
			request := apitest.Sample(key, version, n.topicID)
			if d.adjust != nil {
				d.adjust(request)
			}
			response, errs := n.send(n.alice[kind], request)
			check(version, response, errs)
		}
	}
	if d.shows != nil {
		each(func(version int16, response kmsg.Response, errs []error) {
			if !d.shows(response) {
				n.Errorf("%s v%d shows nothing to protect: %v", key.Name(), version, errs)
			}
		})
	}
	n.addACLs(acl.Deny, d.anyOf...)
	each(func(version int16, response kmsg.Response, errs []error) {
		hidden := d.shows != nil && !d.shows(response)
		if !hidden && !slices.ContainsFunc(errs, isDenial) {
			n.Errorf("%s v%d on listener kind %d is served without %v: %v", key.Name(), version, kind, d.anyOf, errs)
		}
	})
	everything := acl.Everything()
	denials := everything.DeleteFilter()
	denials.PermissionType = kmsg.ACLPermissionTypeDeny
	n.succeed(n.admin, &kmsg.DeleteACLsRequest{Version: 3, Filters: []kmsg.DeleteACLsRequestFilter{denials}})
}

func isDenial(err error) bool {
	return slices.Contains([]error{
		kerr.TopicAuthorizationFailed, kerr.GroupAuthorizationFailed, kerr.ClusterAuthorizationFailed,
		kerr.TransactionalIDAuthorizationFailed, kerr.DelegationTokenAuthorizationFailed,
	}, err)
}
