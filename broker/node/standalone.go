package node

import (
	"context"
	"fmt"
	"net"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"
	"golang.org/x/sync/errgroup"

	"sluice/replication/transport"
)

// standaloneTimeout bounds the delay of a first format, when the other controllers do not exist yet.
const standaloneTimeout = 3 * time.Second

// CheckStandalone fails if one of the bootstrap servers belongs to a cluster with this ID that another
// node leads. A second quorum would serve an empty cluster to the same clients. A server that cannot be
// asked proves nothing.
func CheckStandalone(ctx context.Context, o Options, clusterID string) error {
	if !o.Static.HasOtherControllers() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, standaloneTimeout)
	defer cancel()
	o.Log = zap.NewNop()
	self, err := Offline(ctx, o)
	if err != nil {
		return nil //nolint:nilerr // the certificates or credentials need to exist only at the start
	}
	asking, ctx := errgroup.WithContext(ctx)
	for _, address := range o.Static.ControllerQuorumBootstrapServers {
		asking.Go(func() error {
			client := transport.New(transport.Options{ClientID: "sluice-format", Dial: self.Dialer(o.Static.ControllerListenerName()), Log: o.Log})
			defer func() { _ = client.Close() }() // the result is known by then
			// If the leader was this node, the quorum may have been lost with it.
			if leader := leaderKnownAt(ctx, client, address, clusterID); leader >= 0 && leader != o.Static.NodeID {
				return fmt.Errorf("the cluster %s already has a quorum: %s names controller %d as its leader. --standalone would start a second cluster with that ID; "+
					"format with --no-initial-controllers to join it or, if its voters are lost, run `sluice recover`", clusterID, address, leader)
			}
			return nil
		})
	}
	return asking.Wait()
}

// leaderKnownAt returns -1 unless a controller of the cluster responds and knows a leader. It asks
// for a snapshot of an epoch that is over: every release and Apache Kafka refuse that with the
// leader's ID, after comparing the cluster's, and need no more than a node's rights.
func leaderKnownAt(ctx context.Context, client *transport.Client, address, clusterID string) int32 {
	host, digits, _ := net.SplitHostPort(address) // the start reports an invalid one
	port, _ := strconv.Atoi(digits)
	request := kmsg.NewPtrFetchSnapshotRequest()
	request.ClusterID = &clusterID
	request.Topics = []kmsg.FetchSnapshotRequestTopic{{Topic: "__cluster_metadata", Partitions: make([]kmsg.FetchSnapshotRequestTopicPartition, 1)}}
	untyped, err := client.Request(ctx, transport.Node{ID: -1, Host: host, Port: port}, request)
	if err != nil {
		return -1
	}
	response := untyped.(*kmsg.FetchSnapshotResponse)
	if response.ErrorCode != 0 || len(response.Topics) != 1 || len(response.Topics[0].Partitions) != 1 {
		return -1
	}
	if known := response.Topics[0].Partitions[0].CurrentLeader; known.LeaderEpoch > 0 {
		return known.LeaderID
	}
	return -1
}
