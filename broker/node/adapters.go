package node

import (
	"context"
	"errors"
	"math"
	"net"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"sluice/broker/backend"
	"sluice/broker/node/feature"
	"sluice/broker/node/lifecycle"
	"sluice/broker/peer/noderpc"
	"sluice/broker/security/ssl"
	"sluice/protocol/uuid"
	"sluice/replication/controller"
	"sluice/replication/fetcher"
	"sluice/replication/metadata"
	"sluice/replication/partition"
	"sluice/replication/pull"
	"sluice/replication/replica"
	"sluice/replication/transport"
)

// isrController sends the replica set's requests to the active controller.
type isrController struct{ channel lifecycle.Requester }

var _ replica.Controller = isrController{}

func (c isrController) AlterPartition(ctx context.Context, request *kmsg.AlterPartitionRequest) (*kmsg.AlterPartitionResponse, error) {
	return request.RequestWith(ctx, c.channel)
}

func (c isrController) assignDirectories(ctx context.Context, request *kmsg.AssignReplicasToDirsRequest) (*kmsg.AssignReplicasToDirsResponse, error) {
	return request.RequestWith(ctx, c.channel)
}

func (n *Node) newFetchers() *fetcher.Set {
	return fetcher.New(fetcher.Options{
		NodeID:      metadata.BrokerID(n.static.NodeID),
		Replicas:    followers{n},
		BrokerEpoch: func() partition.BrokerEpoch { return partition.BrokerEpoch(n.registration.Epoch()) },
		Address:     n.brokerAddress,
		Dial: func(clientID string) fetcher.Client {
			client := followerClient{transport.New(n.fetchOptions(clientID)), n}
			n.peerClients.add(client.Client, true)
			if wrap := n.options.Test.WrapFetcher; wrap != nil {
				return wrap(client)
			}
			return client
		},
		Settings: n.settings.Fetcher,
		Throttle: &n.replicas.FollowerThrottle,
		SyncTime: n.replicas.SyncTime,
		NowMs:    n.clock.NowMs,
		Log:      n.log.Named("fetcher"),
	})
}

// followerClient sends a follower's requests, within the finalized metadata.version.
type followerClient struct {
	*transport.Client
	node *Node
}

func (c followerClient) Close() error {
	c.node.peerClients.remove(c.Client)
	return c.Client.Close()
}

func (c followerClient) Request(ctx context.Context, to transport.Node, request kmsg.Request) (kmsg.Response, error) {
	feature.LimitVersion(request, c.node.controller.Image().FeatureLevel(metadata.FeatureMetadataVersion))
	if request.Key() == kmsg.Fetch.Int16() { // CLUSTER_ACTION covers it, whereas ListOffsets would need DESCRIBE
		return c.Client.Request(ctx, to, request)
	}
	return noderpc.Peer{Client: c.Client, Node: to, Proof: c.node.prove(to.ID)}.Request(ctx, request)
}

// transportOptions returns the options for connecting to the named listener of other nodes.
func (n *Node) transportOptions(clientID, listener string) transport.Options {
	return transport.Options{
		ClientID: clientID, Dial: n.dialer(listener), Log: n.log, Connecting: n.outages.Connecting,
		ConnectTimeout:    time.Duration(n.static.SocketConnectionSetupTimeoutMs) * time.Millisecond,
		ConnectTimeoutMax: time.Duration(n.static.SocketConnectionSetupTimeoutMaxMs) * time.Millisecond,
	}
}

// dialer returns the dialer for other nodes' listeners of the given name; nil means plain TCP.
func (n *Node) dialer(listener string) ssl.Dialer {
	return n.sasl.Dialer(listener, n.tls.Dialer(listener, n.options.Dial))
}

// dialPlain connects to another node without TLS or a login.
func (n *Node) dialPlain(ctx context.Context, network, address string) (net.Conn, error) {
	if n.options.Dial != nil {
		return n.options.Dial(ctx, network, address)
	}
	return new(net.Dialer).DialContext(ctx, network, address)
}

// fetchOptions returns the transport options of replica fetchers. Only the protocol limits the
// response size, because a batch is never split and its limit is a topic config.
func (n *Node) fetchOptions(clientID string) transport.Options {
	o := n.transportOptions(clientID, n.static.InterBrokerListenerName)
	o.MaxResponseBytes = math.MaxInt32
	o.ReuseResponses = true // a fetcher appends the records before its next request
	o.CallerReads = true
	return o
}

// brokerAddress returns a broker's registered inter-broker endpoint.
func (n *Node) brokerAddress(id metadata.BrokerID) (transport.Node, bool) {
	broker, ok := n.controller.Image().Broker(id)
	if !ok {
		return transport.Node{}, false
	}
	at, ok := broker.Endpoints[n.static.InterBrokerListenerName]
	return transport.Node{ID: int32(id), Host: at.Host, Port: int(at.Port)}, ok
}

// followers adapts the replica set to fetcher.Replicas.
type followers struct{ *Node }

var _ fetcher.Replicas = followers{}

// Log returns the local replica of a partition, or nil if it is missing or offline.
func (f followers) Log(topic uuid.UUID, index int32) pull.Log {
	r, err := f.replicas.GetByID(topic, index)
	if err != nil {
		f.log.Debug("cannot follow partition", zap.Stringer("topic_id", topic), zap.Int32("partition", index), zap.Error(err))
		return nil
	}
	return r
}

// InSync reports whether this broker is in the partition's ISR.
func (f followers) InSync(topic uuid.UUID, index int32) bool {
	t, ok := f.controller.Image().TopicByID(topic)
	return ok && int(index) < len(t.Partitions) && slices.Contains(t.Partitions[index].ISR, metadata.BrokerID(f.static.NodeID))
}

// Throttled reports whether the follower throttle applies to the partition.
func (f followers) Throttled(topic string, index int32) bool {
	return f.settings.ReplicaTopic(topic).ThrottledFollowers.Has(index, f.static.NodeID)
}

// clusterController adapts the controller to backend.Controller, mapping its errors to Kafka's.
type clusterController struct{ *controller.Controller }

var _ backend.Controller = clusterController{}

// Do runs op on the controller machine and returns after its records are committed and Image shows them.
func (c clusterController) Do(ctx context.Context, op metadata.Op) (kmsg.Response, error) {
	response, err := c.Controller.Do(ctx, op)
	return response, controllerError(err)
}

// Serve implements backend.Quorum.
func (c clusterController) Serve(ctx context.Context, request kmsg.Request, listener string) (kmsg.Response, error) {
	response, err := c.Controller.Serve(ctx, request, listener)
	if errors.Is(err, controller.ErrNotController) {
		return nil, kerr.BrokerNotAvailable // shutting down; the peer tries another voter
	}
	return response, controllerError(err)
}

func controllerError(err error) error {
	var fault *controller.Fault
	switch {
	case errors.Is(err, controller.ErrNotController):
		return kerr.NotController
	case errors.As(err, &fault):
		return kerr.KafkaStorageError
	}
	return err
}

// replicaTable adapts the replica set to backend.Replicas.
type replicaTable struct{ *replica.Set }

var _ backend.Replicas = replicaTable{}

// Get returns the replica of a partition.
func (t replicaTable) Get(topic string, index int32) (backend.Replica, error) {
	r, err := t.Set.Get(topic, index)
	if err != nil {
		return nil, err
	}
	return r, nil
}
