// Package noderpc is the private RPC between Sluice nodes. It carries whatever one node asks of
// another that Kafka's protocol cannot express, or would authorize as a client's request.
//
// A call is one request of a private API on the inter-broker listener or a controller listener. The
// receiver authorizes it once, by CLUSTER_ACTION on the cluster and on a broker also by a Proof, and
// applies no client quota to it.
// ApiVersions lists the API only to nodes, so a sender knows before it sends whether its peer
// serves calls.
//
// Nodes of different releases exchange calls, so a method's number and payload never change. JSON
// payloads may gain fields. A receiver refuses an unknown method with UNSUPPORTED_VERSION.
//
// The package has no state, and is safe for concurrent use.
package noderpc

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/kafkaerr"
)

// Method selects what a call does.
type Method int16

// The methods. The values are on the wire.
const (
	// AsNode runs a Kafka request that the sender makes on its own behalf, without further ACLs or
	// quotas. The payloads are that request and its response, each with its header.
	AsNode Method = 1
	// AsUser runs a Kafka request under the ACLs and quotas of a user whom the sender has
	// authenticated. The request payload is the body of an Envelope (KIP-590). The response payload
	// is the Kafka response with its header, or empty if there is none. It names brokers by Host.
	AsUser Method = 2
	// Queue inspects or purges a queue, or lists the readers of topics. The payloads are JSON.
	Queue Method = 3
	// Report returns a broker's state for a console. The payloads are JSON.
	Report Method = 4
	// Jobs works on a queue's records for a user without a share session. The request payload is like
	// AsUser's; package jobcall defines the bodies.
	Jobs Method = 5
	// AppendAt appends a batch and waits for its commit, if the leader epoch and the log end offset are
	// those that the caller expects. Another end offset is OFFSET_OUT_OF_RANGE. The payloads are JSON.
	AppendAt Method = 6
	// Restore is one step of a restore from tiered storage. Package restore defines the request, which is
	// JSON. The response is empty.
	Restore Method = 7
	// Pulse tells a voter that the sender is running, or tests a broker's listener. Package liveness defines
	// the payloads, which are JSON.
	Pulse Method = 8
	// Survey returns where a node's logs end, before a recovery. Package nodedisk defines the payloads,
	// which are JSON.
	Survey Method = 9
	// Claim records the cluster's claim to its tiered storage. The payloads are like those of Restore. It has
	// its own number so that a controller that does not know claims refuses it.
	Claim Method = 10
	// Mirror is one step of a mirror's supervisor. Package mirroring defines the request, which is JSON. The
	// response is empty.
	Mirror Method = 11
	// Inspect describes the logs of a broker's replicas, with or without a leader, and tells its time.
	// Package restore defines the payloads, which are JSON.
	Inspect Method = 12
	// Health returns the JSON of the receiver's report.Node. The request is empty.
	Health Method = 13
	// Unread returns the time of the oldest unread record at offsets of partitions that the receiver leads.
	// Package inspect defines the payloads, which are JSON.
	Unread Method = 14
	// CheckProducers compares the sender's transactional producers with the receiver's coordinators. Package
	// afterloss defines the payloads of this and the next two methods, which are JSON.
	CheckProducers Method = 15
	// CheckOffsets compares the offsets of the receiver's groups with the ends of the sender's logs.
	CheckOffsets Method = 16
	// CheckShare asks whether a share group has initialized a partition.
	CheckShare Method = 17
	// Heartbeat asks a group coordinator whether a share group's member is alive. Package heartbeat defines
	// the payloads, which are JSON.
	Heartbeat Method = 18
)

const (
	// maxPayloadBytes keeps a call within a frame of 100 MiB, the default of socket.request.max.bytes.
	maxPayloadBytes = 99 << 20
	// maxQueryBytes limits the JSON requests, which hold a list of topic names or 1 MiB of jobs.
	maxQueryBytes = 4 << 20
	// maxPulseBytes has room for the links of a broker, and for the ids of all brokers that a voter watches.
	maxPulseBytes = 64 << 10
)

// methods is the only list of methods. Every response is limited to maxPayloadBytes.
var methods = map[Method]struct {
	name            string
	maxRequestBytes int
	onControllers   bool // brokers serve every method
}{
	AsNode: {"AsNode", maxPayloadBytes, true},
	AsUser: {"AsUser", maxPayloadBytes, false},
	Queue:  {"Queue", maxQueryBytes, false},
	Report: {"Report", maxQueryBytes, false},
	Jobs:   {"Jobs", maxQueryBytes, false},

	AppendAt: {"AppendAt", maxPayloadBytes, false},
	Claim:    {"Claim", maxQueryBytes, true},
	Health:   {"Health", 0, true},
	Inspect:  {"Inspect", maxQueryBytes, false},
	Mirror:   {"Mirror", maxQueryBytes, true},
	Pulse:    {"Pulse", maxPulseBytes, true},
	Restore:  {"Restore", maxPayloadBytes, true},
	Survey:   {"Survey", maxPayloadBytes, true},
	Unread:   {"Unread", maxQueryBytes, false},

	CheckOffsets:   {"CheckOffsets", maxPayloadBytes, false},
	CheckProducers: {"CheckProducers", maxPayloadBytes, false},
	CheckShare:     {"CheckShare", maxQueryBytes, false},
	Heartbeat:      {"Heartbeat", maxQueryBytes, false},
}

func (m Method) String() string {
	if row, known := methods[m]; known {
		return row.name
	}
	return "method " + strconv.Itoa(int(m))
}

// Check returns why a broker or a controller must refuse the call, or nil.
func (r *Request) Check(onController bool) error {
	row, known := methods[r.Method]
	switch {
	case !known, onController && !row.onControllers:
		return kafkaerr.New(kerr.UnsupportedVersion, fmt.Sprintf("This listener does not serve %s.", r.Method))
	case len(r.Payload) > row.maxRequestBytes:
		return tooLarge(r.Method.String()+" request", len(r.Payload), row.maxRequestBytes)
	}
	return nil
}

// Check returns why the response cannot be sent, or nil.
func (r *Response) Check() error {
	if len(r.Payload) > maxPayloadBytes {
		return tooLarge("response", len(r.Payload), maxPayloadBytes)
	}
	return nil
}

func tooLarge(what string, size, limit int) error {
	return kafkaerr.New(kerr.MessageTooLarge, fmt.Sprintf("The %s has %d bytes, and the limit is %d.", what, size, limit))
}

// nodeAPIs lists the APIs that nodes send and for which Kafka demands more than CLUSTER_ACTION, so
// that they travel in AsNode. Each has the version that every node with this RPC serves.
var nodeAPIs = map[kmsg.Key]int16{
	kmsg.Produce:     13, // dead letters
	kmsg.Fetch:       18, // repair and schemas; followers fetch directly
	kmsg.ListOffsets: 11, // followers, the lag of groups, and whether a broker serves a new topic

	kmsg.CreateTopics:              7, // the coordinators' topics and dead-letter topics
	kmsg.DescribeConfigs:           4, // the findings
	kmsg.DescribeGroups:            5, // whether another schema registry is running
	kmsg.DescribeQuorum:            2, // whether this node can stop, and whether its metadata is current
	kmsg.UpdateFeatures:            2, // the upgrade of a dev broker
	kmsg.ElectLeaders:              2, // the test controls and the balancer
	kmsg.AlterPartitionAssignments: 1, // the test controls, the balancer and the growth of internal topics
	kmsg.IncrementalAlterConfigs:   1, // the balancer's journal and the growth of internal topics
	kmsg.DescribeLogDirs:           5, // the balancer
	kmsg.AlterReplicaLogDirs:       2, // the balancer
}

// IsNodeAPI reports whether AsNode carries an API.
func IsNodeAPI(key int16) bool {
	_, listed := nodeAPIs[kmsg.Key(key)]
	return listed
}

// ConsoleClientID is the client ID of the requests that a console makes with AsUser.
const ConsoleClientID = "sluice-console"

// Port is the nominal port of every broker in the responses to AsUser.
const Port = 1

const hostPrefix = "node-"

// Host returns the name that stands for a broker in the responses to AsUser. The caller reaches
// brokers by ID, so it need not be able to dial their advertised addresses.
func Host(broker int32) string { return hostPrefix + strconv.Itoa(int(broker)) }

// BrokerAt returns the broker for which an address made of Host and Port stands.
func BrokerAt(address string) (broker int32, ok bool) {
	host, _, _ := strings.Cut(address, ":")
	digits, found := strings.CutPrefix(host, hostPrefix)
	id, err := strconv.ParseInt(digits, 10, 32)
	return int32(id), found && err == nil
}
