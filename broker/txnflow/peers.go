package txnflow

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/backend"
	"sluice/replication/metadata"
)

const (
	// peerTimeout limits a request to another broker. It is the default of request.timeout.ms.
	peerTimeout = 30 * time.Second
	// CommitTimeout limits the wait for a commit on behalf of another broker. It is shorter than
	// peerTimeout, after which that broker closes the connection and fails all requests on it.
	CommitTimeout = peerTimeout - 5*time.Second
)

// requestPeer sends a request to another broker and waits for the response.
func requestPeer[R kmsg.Response](peers backend.Peers, to metadata.BrokerID, request kmsg.Request) (response R, ok bool) {
	ctx, cancel := context.WithTimeout(context.Background(), peerTimeout)
	defer cancel()
	untyped, err := peers.Request(ctx, to, request)
	if err != nil {
		return response, false
	}
	response, ok = untyped.(R)
	return response, ok
}

// remoteLeader returns a partition's leader if it is another broker.
func remoteLeader(image *metadata.Image, self metadata.BrokerID, topic string, partition int32) (metadata.BrokerID, bool) {
	t, ok := image.Topic(topic)
	if !ok || partition < 0 || int(partition) >= len(t.Partitions) {
		return metadata.NoBroker, false
	}
	leader := t.Partitions[partition].Leader
	return leader, leader != metadata.NoBroker && leader != self
}
