// Package backend declares the interfaces through which request handling reaches the rest of a
// node, and maps the errors behind those interfaces to Kafka error codes.
//
// Invariants: every exported error of the protocol, storage and replication layers has a row in
// the error table or an exemption in its test. The text of an unmapped error never reaches a
// client.
//
// Concurrency: the package has no mutable state. Implementations must be safe for concurrent use.
package backend

import (
	"context"
	"net"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/replication/metadata"
)

// Controller reads and changes the cluster metadata.
type Controller interface {
	// Image returns this node's latest metadata, which is immutable. The node's replicas and
	// coordinators may not have applied it yet.
	Image() *metadata.Image
	// Do runs op on the controller and returns once its records are committed and visible in Image.
	Do(ctx context.Context, op metadata.Op) (kmsg.Response, error)
}

// Quorum is this node's member of the metadata quorum.
type Quorum interface {
	// Serve handles a KRaft request (keys 1, 52 to 55, 59 and 80 to 82) that arrived on the named
	// listener. An invalid request is reported in the response; an error is a local failure.
	Serve(ctx context.Context, request kmsg.Request, listener string) (kmsg.Response, error)
}

// Channel sends requests to the active controller, local or remote.
type Channel interface {
	// Request returns the active controller's response, retrying across elections until ctx ends.
	// The request's version is the highest to use, or 0 for the latest. On return it is the version
	// that was sent.
	Request(ctx context.Context, request kmsg.Request) (kmsg.Response, error)
}

// ChannelFunc adapts a function to Channel.
type ChannelFunc func(ctx context.Context, request kmsg.Request) (kmsg.Response, error)

// Request calls f.
func (f ChannelFunc) Request(ctx context.Context, request kmsg.Request) (kmsg.Response, error) {
	return f(ctx, request)
}

// Peers sends requests to other brokers.
type Peers interface {
	// Request sends a request to a broker's inter-broker listener and waits for the response until
	// ctx ends.
	Request(ctx context.Context, to metadata.BrokerID, request kmsg.Request) (kmsg.Response, error)
}

// Listeners resolves this node's advertised addresses.
type Listeners interface {
	// Advertised returns the address to give a client: that of advertised.listeners if set, otherwise
	// one derived from the connection. ok is false if the listener does not serve clients.
	Advertised(a Arrival) (host string, port int32, ok bool)
}

// Arrival describes how a client connected.
type Arrival struct {
	Listener      string // listener name
	Local, Remote net.Addr
	ServerName    string // TLS server name indication; may be empty
}

// LogLevels reads and changes log levels at run time.
type LogLevels interface {
	// Levels maps each logger to FATAL, ERROR, WARN, INFO, DEBUG or TRACE.
	Levels() map[string]string
	// Set changes a logger's level. An empty level restores the configured one.
	Set(logger, level string)
}
