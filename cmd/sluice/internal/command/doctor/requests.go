package doctor

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/addon/doctor/health"
	"sluice/client"
	"sluice/client/quorum"
	"sluice/client/reassign"
	"sluice/cmd/sluice/internal/cli/connect"
)

// answer is one broker's view of its cluster.
type answer struct {
	clusterID  string
	controller int32
	brokers    []member
	racks      map[int32]string // by broker
	topics     []kmsg.MetadataResponseTopic

	// broker is what the expected broker tells this user about itself. brokerErr is why it has no
	// configs. Neither is set for a bootstrap address.
	broker    health.Broker
	brokerErr error
	// hidesTopics means that the expected broker may have topics that the user may not describe.
	hidesTopics bool

	// fenced lists the registered brokers that are not live. It is read only through a bootstrap address.
	fenced []int32
	// hidesFenced means that the cluster may have such brokers, and has not listed them.
	hidesFenced bool
	// moves are read only through a bootstrap address, and are nil if that fails.
	moves reassign.Moves
	// quorum is read only through a bootstrap address, and is nil if that fails.
	quorum *quorum.Quorum
	// lacksController means that no controller has answered for the quorum. Metadata names a broker as the controller even then.
	lacksController bool
	// clockAhead is how far the active controller's clock is ahead of this machine's, if
	// clockKnown. It is measured only through a bootstrap address.
	clockAhead time.Duration
	clockKnown bool
}

type member struct {
	id   int32
	host string
	port int32
}

// Errors from a listener that is not a working Kafka listener.
var (
	errHTTP   = errors.New("it speaks HTTP")
	errHangUp = errors.New("it closes the connection on ApiVersions")
)

// maxAPIVersionsBytes limits the ApiVersions response. Kafka's is under 1 kB.
const maxAPIVersionsBytes = 64 << 10

// fetchAPIs sends ApiVersions v0, which every broker supports, on a new connection.
func fetchAPIs(conn net.Conn, deadline time.Time) ([]kmsg.ApiVersionsResponseApiKey, error) {
	if err := conn.SetDeadline(deadline); err != nil {
		return nil, err
	}
	request := kmsg.NewPtrApiVersionsRequest()
	if _, err := conn.Write(kmsg.NewRequestFormatter(kmsg.FormatterClientID("sluice")).AppendRequest(nil, request, 1)); err != nil {
		return nil, err
	}
	var size [4]byte
	if _, err := io.ReadFull(conn, size[:]); err != nil {
		if errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET) {
			return nil, errHangUp
		}
		return nil, err
	}
	if string(size[:]) == "HTTP" {
		return nil, errHTTP
	}
	n := binary.BigEndian.Uint32(size[:])
	if n < 4 || n > maxAPIVersionsBytes {
		return nil, fmt.Errorf("its response starts with % x, which is not a valid frame size", size)
	}
	body := make([]byte, n)
	if _, err := io.ReadFull(conn, body); err != nil {
		return nil, fmt.Errorf("its response is truncated: %w", err)
	}
	response := kmsg.NewPtrApiVersionsResponse()        // of version 0, as the request
	if err := response.ReadFrom(body[4:]); err != nil { // after the correlation id
		return nil, fmt.Errorf("its response cannot be decoded: %w", err)
	}
	return response.ApiKeys, kerr.ErrorForCode(response.ErrorCode)
}

// fetchRelease returns the broker's Kafka release, or "". Unlike fetchAPIs, it sees the features.
func fetchRelease(ctx context.Context, b *kgo.Broker) string {
	request := kmsg.NewPtrApiVersionsRequest()
	request.ClientSoftwareName, request.ClientSoftwareVersion = "sluice", "doctor"
	response, err := request.RequestWith(ctx, b)
	if err != nil || response.ErrorCode != 0 {
		return ""
	}
	return connect.ReleaseOf(response)
}

func offers(apis []kmsg.ApiVersionsResponseApiKey, key kmsg.Key) bool {
	return slices.ContainsFunc(apis, func(api kmsg.ApiVersionsResponseApiKey) bool { return api.ApiKey == key.Int16() })
}

func fetchMetadata(ctx context.Context, b *kgo.Broker) (*answer, error) {
	m, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, b) // no topics named: all of them
	if err != nil {
		return nil, err
	}
	a := &answer{clusterID: client.Text(m.ClusterID), controller: m.ControllerID, topics: m.Topics, racks: map[int32]string{}}
	for _, b := range connect.LiveBrokers(m.Brokers, m.ControllerID) {
		a.brokers = append(a.brokers, member{b.NodeID, b.Host, b.Port})
		a.racks[b.NodeID] = client.Text(b.Rack)
	}
	return a, nil
}

// readFenced needs no right. A cluster with ZooKeeper has no fenced brokers, and one with KRaft lists
// them from Kafka 4.0 on (KIP-1073).
func (a *answer) readFenced(ctx context.Context, b *kgo.Broker) {
	request := kmsg.NewPtrDescribeClusterRequest()
	request.IncludeFencedBrokers = true
	response, err := request.RequestWith(ctx, b)
	if err != nil || response.ErrorCode != 0 || response.Version < 2 {
		a.hidesFenced = true
		return
	}
	for _, registered := range response.Brokers {
		// With IsFenced, a broker that has returned since Metadata would be in neither list.
		if !slices.ContainsFunc(a.brokers, func(live member) bool { return live.id == registered.NodeID }) {
			a.fenced = append(a.fenced, registered.NodeID)
		}
	}
	slices.Sort(a.fenced)
}

const authorizerClass = "authorizer.class.name"

// findHiddenTopics sets hidesTopics. The checks of partitions would take such topics for healthy.
func (a *answer) findHiddenTopics(ctx context.Context, b *kgo.Broker) {
	if a.broker.Configs[authorizerClass] == "" { // which spares most clusters a list of all replicas
		return
	}
	visible := map[string]bool{}
	for _, t := range a.topics {
		visible[client.Text(t.Topic)] = true
	}
	hidden, err := client.HiddenTopics(ctx, b, func(topic string) bool { return visible[topic] })
	a.hidesTopics = len(hidden) > 0 || health.IsDenied(err)
}

// The configs that decide whether a broker advertises the address that the client connected to.
const (
	listeners           = "listeners"
	advertisedListeners = "advertised.listeners"
)
