package doctor

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// answer is one broker's view of its cluster.
type answer struct {
	clusterID  string
	controller int32
	brokers    []member
	topics     []kmsg.MetadataResponseTopic

	// settings holds the expected broker's configs, unless settingsErr is set.
	settings    map[string]string
	settingsErr error

	// directories is empty if the broker does not describe its log directories to this user.
	directories []directory

	// clockAhead is how far the active controller's clock is ahead of this machine's, if
	// clockKnown. It is measured only through a bootstrap address.
	clockAhead time.Duration
	clockKnown bool
}

// directory is a log directory of a broker.
type directory struct {
	path string
	err  error // why it is offline
	free int64 // bytes; -1: not known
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

func offers(apis []kmsg.ApiVersionsResponseApiKey, key kmsg.Key) bool {
	for _, api := range apis {
		if api.ApiKey == key.Int16() {
			return true
		}
	}
	return false
}

func fetchMetadata(ctx context.Context, b *kgo.Broker) (*answer, error) {
	request := kmsg.NewPtrMetadataRequest() // no topics named: all of them
	response, err := b.Request(ctx, request)
	if err != nil {
		return nil, err
	}
	m, ok := response.(*kmsg.MetadataResponse)
	if !ok {
		return nil, fmt.Errorf("the Metadata response has type %T", response)
	}
	a := &answer{controller: m.ControllerID, topics: m.Topics}
	if m.ClusterID != nil {
		a.clusterID = *m.ClusterID
	}
	for _, b := range m.Brokers {
		a.brokers = append(a.brokers, member{b.NodeID, b.Host, b.Port})
	}
	return a, nil
}

// The settings that diagnose compares with the number of brokers.
const (
	offsetsReplication     = "offsets.topic.replication.factor"
	transactionReplication = "transaction.state.log.replication.factor"
	shareReplication       = "share.coordinator.state.topic.replication.factor"
	defaultReplication     = "default.replication.factor"
	minInSyncReplicas      = "min.insync.replicas"
)

// The configs that decide whether a broker advertises the address that the client connected to.
const (
	listeners           = "listeners"
	advertisedListeners = "advertised.listeners"
)

// errOtherBroker means that a broker with another id responded: each describes only its own
// configs.
var errOtherBroker = errors.New("a different broker responded")

func fetchConfigs(ctx context.Context, b *kgo.Broker, id int32) (map[string]string, error) {
	resource := kmsg.NewDescribeConfigsRequestResource()
	resource.ResourceType = kmsg.ConfigResourceTypeBroker
	resource.ResourceName = strconv.Itoa(int(id))
	resource.ConfigNames = []string{offsetsReplication, transactionReplication, shareReplication, defaultReplication, minInSyncReplicas, listeners, advertisedListeners}
	request := kmsg.NewPtrDescribeConfigsRequest()
	request.Resources = append(request.Resources, resource)
	response, err := b.Request(ctx, request)
	if err != nil {
		return nil, err
	}
	described, ok := response.(*kmsg.DescribeConfigsResponse)
	if !ok || len(described.Resources) != 1 {
		return nil, fmt.Errorf("the DescribeConfigs response does not have exactly one resource")
	}
	answered := described.Resources[0]
	if answered.ErrorCode == kerr.InvalidRequest.Code {
		return nil, errOtherBroker
	}
	if err := kerr.ErrorForCode(answered.ErrorCode); err != nil {
		return nil, err
	}
	settings := map[string]string{}
	for _, config := range answered.Configs {
		if config.Value != nil {
			settings[config.Name] = *config.Value
		}
	}
	return settings, nil
}

// fetchLogDirs returns nil if DescribeLogDirs fails.
func fetchLogDirs(ctx context.Context, b *kgo.Broker) []directory {
	response, err := b.Request(ctx, kmsg.NewPtrDescribeLogDirsRequest())
	described, ok := response.(*kmsg.DescribeLogDirsResponse)
	if err != nil || !ok {
		return nil
	}
	var directories []directory
	for _, d := range described.Dirs {
		directories = append(directories, directory{d.Dir, kerr.ErrorForCode(d.ErrorCode), d.UsableBytes})
	}
	return directories
}
