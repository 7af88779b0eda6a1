package tests

import (
	"bytes"
	"encoding/hex"
	"errors"
	"net"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"sluice/broker/assembly/broker"
	"sluice/broker/brokertest"
	"sluice/broker/brokertest/apitest"
	"sluice/broker/config"
	"sluice/broker/peer/noderpc"
	"sluice/internal/auth/acl"
	"sluice/protocol/codec"
	"sluice/protocol/frame"
	"sluice/replication/transport"
)

const (
	interBrokerPort, controllerPort, clientPort = 9092, 9093, 9094

	nodeID = "broker-2-test"
	// A node does not offer the RPC to this client ID, so a Peer with it takes the node for Kafka.
	unofferedID = "test"
)

// rpcNode is a combined node with topic t. Its clients are anonymous, and have CLUSTER_ACTION but no
// right on any topic. Its peers have the proof of broker 2, which is registered.
type rpcNode struct {
	*brokertest.Cluster
	topicID   [16]byte
	clusterID string
	proof     noderpc.Proof
}

func withRPCNode(t *testing.T, consoleAccess string, test func(rpcNode)) {
	config := broker.Config{Overrides: map[string]string{
		"node.id": "1", "listeners": "NODES://node:9092,CONTROLLER://node:9093,CLIENTS://node:9094", "controller.quorum.voters": "1@node:9093",
		"controller.listener.names": "CONTROLLER", "inter.broker.listener.name": "NODES", "sluice.console.access": consoleAccess,
		"listener.security.protocol.map": "NODES:PLAINTEXT,CONTROLLER:PLAINTEXT,CLIENTS:PLAINTEXT",
		"authorizer.class.name":          config.StandardAuthorizer, "allow.everyone.if.no.acl.found": "true", "super.users": "User:admin",
	}}
	brokertest.RunWith(t, 1, config, func(c *brokertest.Cluster) {
		n := rpcNode{Cluster: c}
		create := &kmsg.CreateTopicsRequest{Version: 7, TimeoutMillis: 1000, Topics: []kmsg.CreateTopicsRequestTopic{{Topic: "t", NumPartitions: 1, ReplicationFactor: 1}}}
		n.topicID = n.exchange(clientPort, create).(*kmsg.CreateTopicsResponse).Topics[0].TopicID
		n.deny(acl.All.On(acl.Topic, "*"))
		n.clusterID = c.Nodes[0].ClusterID()
		n.proof[0] = n.register(2, noderpc.ProofFeature)
		test(n)
	})
}

func (n rpcNode) register(id int32, features ...string) [16]byte {
	incarnation, err := apitest.Register(n.dial(controllerPort), n.clusterID, id, features...)
	n.Must(err)
	return incarnation
}

func (n rpcNode) dial(port int) net.Conn {
	return n.Dial(transport.Node{Host: "node", Port: port}.Address())
}

func (n rpcNode) exchange(port int, request kmsg.Request) kmsg.Response {
	response, err := apitest.Exchange(n.dial(port), request)
	n.Must(err)
	return response
}

func (n rpcNode) deny(a acl.Action) {
	b := acl.Binding{Type: a.Type, Pattern: acl.Literal, Name: a.Name, Principal: "User:*", Host: "*", Operation: a.Operation, Permission: acl.Deny}
	n.exchange(clientPort, &kmsg.CreateACLsRequest{Version: 3, Creations: []kmsg.CreateACLsRequestCreation{b.Creation()}})
}

func (n rpcNode) peer(port int, clientID string) noderpc.Sender {
	client := transport.New(transport.Options{ClientID: clientID, Dial: n.Network.DialContext, Log: zap.NewNop()})
	n.Cleanup(func() { _ = client.Close() })
	return noderpc.Peer{Client: client, Node: transport.Node{ID: 1, Host: "node", Port: port}, Proof: n.proof}.Request
}

func encode(request kmsg.Request, clientID string) []byte {
	return kmsg.NewRequestFormatter(kmsg.FormatterClientID(clientID)).AppendRequest(nil, request, 1)[frame.LengthBytes:]
}

func asAdmin(request kmsg.Request) []byte {
	return (&kmsg.EnvelopeRequest{
		RequestData: encode(request, noderpc.ConsoleClientID), ClientHostAddress: make([]byte, net.IPv4len),
		RequestPrincipal: (&kmsg.DefaultPrincipalData{Type: "User", Name: "admin"}).AppendTo(nil),
	}).AppendTo(nil)
}

// calls has a valid call of each method, and a part of its response.
var calls = []struct {
	method  noderpc.Method
	payload []byte
	want    string
}{
	{noderpc.AsNode, encode(apitest.Sample(kmsg.ListOffsets, 1, [16]byte{}), ""), "\x01t"},
	{noderpc.AsUser, asAdmin(&kmsg.MetadataRequest{}), noderpc.Host(1)},
	{noderpc.Queue, []byte(`{"Coordinators":[]}`), `"ErrorCode":0`},
	{noderpc.Report, []byte(`{"all_topics":true}`), `"t":`},
}

func TestCall_NeedsClusterActionButNoOtherRight(t *testing.T) {
	t.Parallel()
	withRPCNode(t, "write", func(n rpcNode) {
		peer := n.peer(interBrokerPort, nodeID)
		for _, call := range calls {
			if response, err := peer.Call(n.Context(), call.method, call.payload); err != nil || !strings.Contains(string(response.Payload), call.want) {
				n.Errorf("%s: %+v, %v", call.method, response, err)
			}
		}
		n.deny(acl.ClusterAction.OnCluster())
		for _, port := range []int{interBrokerPort, controllerPort} {
			for _, call := range calls {
				if _, err := n.peer(port, nodeID).Call(n.Context(), call.method, call.payload); !errors.Is(err, kerr.ClusterAuthorizationFailed) {
					n.Errorf("%s on port %d without CLUSTER_ACTION: %v", call.method, port, err)
				}
			}
		}
	})
}

// The client has every right on the cluster, and shares the inter-broker listener.
func TestCall_FromAClientIsRefused(t *testing.T) {
	t.Parallel()
	withRPCNode(t, "write", func(n rpcNode) {
		expectRefusals := func() {
			n.Helper()
			for _, proof := range []noderpc.Proof{{}, {{9}, {1}}} {
				for _, method := range []noderpc.Method{noderpc.AsNode, noderpc.AsUser, noderpc.Queue, noderpc.Report, noderpc.Jobs, noderpc.AppendAt, noderpc.Restore} {
					response := n.exchange(interBrokerPort, &noderpc.Request{Method: method, Payload: calls[1].payload, Proof: proof})
					if !codec.HasCode(response, kerr.ClusterAuthorizationFailed.Code) {
						n.Errorf("%s with the proof %v: %+v", method, proof, response)
					}
				}
			}
			for _, call := range calls[1:] {
				if response, err := n.peer(interBrokerPort, unofferedID).Call(n.Context(), call.method, call.payload); err == nil {
					n.Errorf("%s as a plain request: %q", call.method, response.Payload)
				}
			}
		}
		expectRefusals()

		n.register(3) // like Kafka, which sends no proof
		n.proof = noderpc.Proof{}
		for _, call := range calls {
			if _, err := n.peer(interBrokerPort, nodeID).Call(n.Context(), call.method, call.payload); err != nil {
				n.Errorf("%s during a migration: %v", call.method, err)
			}
		}
		n.exchange(clientPort, &kmsg.UnregisterBrokerRequest{BrokerID: 3})
		expectRefusals()
	})
}

// Outside a call, which is also how they go to Kafka, the same principal's requests are denied.
func TestNodeAPIs_NeedNoTopicACLsOnlyInACall(t *testing.T) {
	t.Parallel()
	withRPCNode(t, "write", func(n rpcNode) {
		for _, key := range []kmsg.Key{kmsg.Produce, kmsg.Fetch, kmsg.ListOffsets} {
			for clientID, want := range map[string]bool{nodeID: false, unofferedID: true} {
				response, err := n.peer(interBrokerPort, clientID)(n.Context(), apitest.Sample(key, 0, n.topicID))
				if err != nil || codec.HasCode(response, kerr.TopicAuthorizationFailed.Code) != want {
					n.Errorf("%s from %s: %+v, %v", key.Name(), clientID, response, err)
				}
			}
		}
		// The client ID alone grants nothing.
		client := transport.New(transport.Options{ClientID: nodeID, Dial: n.Network.DialContext, Log: zap.NewNop()})
		defer func() { _ = client.Close() }()
		response, err := client.Request(n.Context(), transport.Node{Host: "node", Port: interBrokerPort}, apitest.Sample(kmsg.Produce, 0, n.topicID))
		if err != nil || !codec.HasCode(response, kerr.TopicAuthorizationFailed.Code) {
			n.Errorf("a plain Produce: %+v, %v", response, err)
		}
	})
}

// Every node API must be served in the version that AsNode uses.
func TestNodeAPIs_AreServed(t *testing.T) {
	t.Parallel()
	withRPCNode(t, "write", func(n rpcNode) {
		for key := range kmsg.Key(kmsg.MaxKey + 1) {
			if !noderpc.IsNodeAPI(key.Int16()) {
				continue
			}
			port := controllerPort
			if key <= kmsg.DescribeGroups || key == kmsg.DescribeLogDirs || key == kmsg.AlterReplicaLogDirs {
				port = interBrokerPort
			}
			if _, err := n.peer(port, nodeID)(n.Context(), apitest.Sample(key, 0, n.topicID)); err != nil {
				n.Errorf("%s: %v", key.Name(), err)
			}
		}
	})
}

func TestApiVersions_OffersCallsOnlyToNodes(t *testing.T) {
	t.Parallel()
	withRPCNode(t, "write", func(n rpcNode) {
		for _, test := range []struct {
			port               int
			clientID, software string
			want               bool
		}{
			{interBrokerPort, nodeID, "sluice", true},
			{controllerPort, nodeID, "sluice", true},
			{clientPort, nodeID, "sluice", false},
			{interBrokerPort, "sluice", "sluice", false},                        // the command line
			{interBrokerPort, "broker-2-fetcher-0", "apache-kafka-java", false}, // a Kafka broker
		} {
			response, err := n.peer(test.port, test.clientID)(n.Context(), &kmsg.ApiVersionsRequest{Version: 3, ClientSoftwareName: test.software, ClientSoftwareVersion: "1"})
			n.Must(err)
			offered := slices.ContainsFunc(response.(*kmsg.ApiVersionsResponse).ApiKeys, func(k kmsg.ApiVersionsResponseApiKey) bool { return k.ApiKey > kmsg.MaxKey })
			if offered != test.want {
				n.Errorf("%+v: offered is %v", test, offered)
			}
		}
		if response, err := apitest.Exchange(n.dial(clientPort), &noderpc.Request{Method: noderpc.Report, Payload: []byte("{}")}); err == nil {
			n.Errorf("a client listener responds with %+v", response)
		}
	})
}

func TestCall_Refusals(t *testing.T) {
	t.Parallel()
	withRPCNode(t, "off", func(n rpcNode) {
		conns := map[int]net.Conn{interBrokerPort: n.dial(interBrokerPort), controllerPort: n.dial(controllerPort)} // which must survive
		for name, test := range map[string]struct {
			port    int
			method  noderpc.Method
			payload []byte
			want    *kerr.Error
		}{
			"unknown method":             {interBrokerPort, 99, nil, kerr.UnsupportedVersion},
			"AsUser on a controller":     {controllerPort, noderpc.AsUser, calls[1].payload, kerr.UnsupportedVersion},
			"oversized query":            {interBrokerPort, noderpc.Queue, make([]byte, 4<<20+1), kerr.MessageTooLarge},
			"malformed JSON":             {interBrokerPort, noderpc.Queue, []byte("{"), kerr.InvalidRequest},
			"malformed header":           {interBrokerPort, noderpc.AsNode, []byte{0}, kerr.InvalidRequest},
			"malformed body":             {interBrokerPort, noderpc.AsNode, calls[0].payload[:12], kerr.UnknownServerError},
			"malformed Envelope":         {interBrokerPort, noderpc.AsUser, []byte{9}, kerr.InvalidRequest},
			"an API that nodes lack":     {controllerPort, noderpc.AsNode, encode(&kmsg.CreateACLsRequest{Version: 1}, ""), kerr.InvalidRequest},
			"controller API on a broker": {interBrokerPort, noderpc.AsNode, encode(&kmsg.CreateTopicsRequest{}, ""), kerr.InvalidRequest},
			"a call in a call":           {interBrokerPort, noderpc.AsNode, encode(&noderpc.Request{}, ""), kerr.InvalidRequest},
			"a token for the user":       {interBrokerPort, noderpc.AsUser, asAdmin(&kmsg.CreateDelegationTokenRequest{Version: 1}), kerr.InvalidRequest},
			"a login as the user":        {interBrokerPort, noderpc.AsUser, asAdmin(&kmsg.SASLHandshakeRequest{}), kerr.InvalidRequest},
			"request, console off":       {interBrokerPort, noderpc.AsUser, calls[1].payload, kerr.PolicyViolation},
			"report, console off":        {interBrokerPort, noderpc.Report, calls[3].payload, kerr.PolicyViolation},
		} {
			response, err := apitest.Exchange(conns[test.port], &noderpc.Request{Method: test.method, Payload: test.payload, Proof: n.proof})
			if err != nil || !codec.HasCode(response, test.want.Code) {
				n.Errorf("%s: %+v, %v", name, response, err)
			}
		}
	})
}

// Nodes of later releases must keep reading and writing these bytes.
func TestWireFormat(t *testing.T) {
	t.Parallel()
	request := encode(&noderpc.Request{Method: noderpc.Report, Payload: []byte("{}")}, "c")
	if got, want := hex.EncodeToString(request), "534c"+"0000"+"00000001"+"000163"+"0004"+"000000027b7d"; got != want {
		t.Errorf("request %s, want %s", got, want)
	}
	proven := (&noderpc.Request{Method: noderpc.Report, Payload: []byte("{}"), Proof: noderpc.Proof{{1}, {2}}}).AppendTo(nil)
	if got, want := hex.EncodeToString(proven), "0004"+"000000027b7d"+"01"+strings.Repeat("00", 15)+"02"+strings.Repeat("00", 15); got != want {
		t.Errorf("request with a proof %s, want %s", got, want)
	}
	response := &noderpc.Response{ErrorCode: 1, ErrorMessage: new("m"), UserThrottleMs: 2, Payload: []byte("{}")}
	if got, want := hex.EncodeToString(response.AppendTo(nil)), "0001"+"026d"+"00000002"+"000000027b7d"; got != want {
		t.Errorf("response %s, want %s", got, want)
	}
}

func FuzzWire(f *testing.F) {
	f.Add((&noderpc.Request{Method: noderpc.Queue, Payload: []byte("{}")}).AppendTo(nil))
	f.Add((&noderpc.Response{ErrorMessage: new("m"), Payload: []byte("{}")}).AppendTo(nil))
	f.Fuzz(func(t *testing.T, data []byte) {
		var request, sameRequest noderpc.Request
		if request.ReadFrom(data) == nil {
			err := sameRequest.ReadFrom(request.AppendTo(nil))
			if err != nil || sameRequest.Method != request.Method || sameRequest.Proof != request.Proof || !bytes.Equal(sameRequest.Payload, request.Payload) {
				t.Errorf("%+v became %+v: %v", request, sameRequest, err)
			}
		}
		var response, sameResponse noderpc.Response
		if response.ReadFrom(data) == nil {
			if err := sameResponse.ReadFrom(response.AppendTo(nil)); err != nil || !reflect.DeepEqual(response, sameResponse) {
				t.Errorf("%+v became %+v: %v", response, sameResponse, err)
			}
		}
	})
}
