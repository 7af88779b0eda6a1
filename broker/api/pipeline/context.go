package pipeline

import (
	"cmp"
	"context"
	"net"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"sluice/broker/backend"
	"sluice/broker/peer/noderpc"
	"sluice/broker/security/authz"
	"sluice/broker/server"
	"sluice/broker/testhook/trace"
	"sluice/internal/auth/acl"
	"sluice/protocol/kafkaerr"
	"sluice/replication/metadata"
	"sluice/replication/partition"
)

// Context describes one request. As a context.Context it ends with the connection. A handler may
// keep it after returning.
type Context struct {
	context.Context
	Listener              string // name of the listener that accepted the connection
	LocalAddr, RemoteAddr net.Addr
	Principal             Principal
	ClientID              string // empty when the client sent none
	ClientSoftwareName    string // from ApiVersions 3 or later on this connection; empty until then
	ClientSoftwareVersion string
	Key, Version          int16
	CorrelationID         int32
	NowMs                 int64           // start of handling, in Unix milliseconds
	Request               *server.Request // nil for an in-process request

	pipeline  *Pipeline
	row       *Row
	sink      func(Reply) // receives an asynchronous reply; nil sends it to the connection
	usage     quotaUsage
	span      *trace.Span  // nil unless the request is traced
	injection *injection   // nil unless a fault has hit the request
	reserved  *reservation // nil unless the response has one
	origin    origin
	forUser   bool        // an own Produce carries a user's records, so the topic's limits apply
	passed    uint8       // stages that passed the request on; fixed once a stage or handler takes it
	completed atomic.Bool // complete has been called

	unattended unattended  // set before the handler runs
	reported   atomic.Bool // ReportRefusal has been called

	// forwardersAuthorizer is set for a forwarded request, if only the forwarding broker has an authorizer.
	forwardersAuthorizer *authz.Authorizer

	amend func(kmsg.Response) // see AccessRule.screen
}

// Principal is the identity behind a request.
type Principal struct {
	Type, Name         string
	TokenAuthenticated bool        // by a delegation token
	Groups             *acl.Groups // of an OAuth token; a token with other groups makes another Principal
}

// Anonymous is the principal of an unauthenticated client.
var Anonymous = Principal{Type: "User", Name: "ANONYMOUS"}

// internalPrincipal identifies in-process requests. An Envelope can name any principal, so a stage
// that grants privileges must check the origin, not for this value.
var internalPrincipal = Principal{Type: "Node", Name: "INTERNAL"}

// HasConnection reports whether the request was read from a connection, and is not inside another.
func (c *Context) HasConnection() bool { return c.origin == originNetwork }

// IsInProcess reports whether this node makes the request on its own behalf.
func (c *Context) IsInProcess() bool { return c.origin == originInternal }

// IsOwn reports whether some node makes the request on its own behalf. No ACL or quota applies then.
func (c *Context) IsOwn() bool { return c.origin&ownOrigins != 0 }

// IsDelegated reports whether a service on some node makes the request for its user.
func (c *Context) IsDelegated() bool { return c.origin == originDelegated }

// IsForwarded reports whether a broker has passed the request to this controller.
func (c *Context) IsForwarded() bool { return c.origin == originForwarded }

// CarriesOwnRecords reports whether a Produce has a node's records, to which a topic's limits do not apply.
func (c *Context) CarriesOwnRecords() bool { return c.IsOwn() && !c.forUser }

// MayShareWork excludes a client with a request quota, who is charged for the time of each dispatch, and
// a request with an injected fault, which may stop the next one.
func (c *Context) MayShareWork() bool { return !c.usage.timed && c.injection == nil }

// NeedsDecodedResponse reports whether a fault or the trace would have to decode a Raw reply.
func (c *Context) NeedsDecodedResponse() bool { return c.injection != nil || c.span != nil }

// Row returns the API of the request.
func (c *Context) Row() *Row { return c.row }

// Node returns the node that serves the request.
func (c *Context) Node() *Node { return &c.pipeline.Node }

// Charge counts memory that the request holds; see server.Request.Charge.
func (c *Context) Charge(n int) bool { return c.Request == nil || c.Request.Charge(n) }

// Release frees the request's frame buffer early; see server.Request.Release.
func (c *Context) Release() {
	if c.Request != nil {
		c.Request.Release()
	}
}

// Code is backend.ErrorCode, and logs an unmapped error.
func (c *Context) Code(err error) int16 {
	c.logUnmapped(err)
	return backend.ErrorCode(err)
}

// ErrorFor is backend.ErrorCodeAndMessage, and logs an unmapped error.
func (c *Context) ErrorFor(err error) (int16, *string) {
	c.logUnmapped(err)
	return backend.ErrorCodeAndMessage(err)
}

func (c *Context) logUnmapped(err error) {
	if err == nil || c.pipeline == nil || backend.IsMapped(err) {
		return
	}
	c.pipeline.Log.Error("unexpected error while serving a request", zap.Error(err),
		zap.String("api", kmsg.NameForKey(c.Key)), zap.Int16("version", c.Version), zap.String("client", c.ClientID))
}

// Milliseconds converts a request timeout, treating negative values as zero.
func Milliseconds(ms int32) time.Duration { return time.Duration(max(ms, 0)) * time.Millisecond }

// DetailedError is ErrorFor, but prefers a message that is attached to err.
func (c *Context) DetailedError(err error) (int16, *string) {
	code, message := c.ErrorFor(err)
	return code, cmp.Or(kafkaerr.Message(err), message)
}

// ListenerAddress is an unfenced broker's address on a listener.
func ListenerAddress(image *metadata.Image, listener string, id partition.BrokerID) (endpoint metadata.Endpoint, rack *string, ok bool) {
	broker, ok := image.Broker(metadata.BrokerID(id))
	if !ok || broker.Fenced {
		return endpoint, nil, false
	}
	endpoint, ok = broker.Endpoints[listener]
	if broker.Rack != "" {
		rack = &broker.Rack
	}
	return endpoint, rack, ok
}

// LeaderAddress is the address to give this client in a leader hint.
func (c *Context) LeaderAddress(image *metadata.Image, id partition.BrokerID) (endpoint metadata.Endpoint, rack *string, ok bool) {
	endpoint, rack, ok = ListenerAddress(image, c.Listener, id)
	if c.origin == originDelegated {
		endpoint.Host, endpoint.Port = noderpc.Host(int32(id)), noderpc.Port
	}
	return endpoint, rack, ok
}

// InBurst reports whether the handler runs on a connection's goroutine, among pipelined requests.
func (c *Context) InBurst() bool { return c.origin == originNetwork && c.Request != nil }

// EndBurst keeps a handler that is about to block from delaying the requests before it.
func (c *Context) EndBurst() {
	if c.InBurst() {
		c.Request.EndBurst()
	}
}
