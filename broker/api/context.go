package api

import (
	"context"
	"net"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"sluice/broker/server"
	"sluice/internal/broker/backend"
	"sluice/internal/broker/security/authz"
	"sluice/internal/broker/testhook/trace"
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

	handlers  *Handlers
	row       *row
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
	reported   atomic.Bool // reportRefusal has been called

	// forwardersAuthorizer is set for a forwarded request, if only the forwarding broker has an authorizer.
	forwardersAuthorizer *authz.Authorizer

	amend func(kmsg.Response) // see accessRule.screen
}

// Principal is the identity behind a request.
type Principal struct {
	Type, Name         string
	TokenAuthenticated bool // by a delegation token
}

// Anonymous is the principal of an unauthenticated client.
var Anonymous = Principal{Type: "User", Name: "ANONYMOUS"}

// internalPrincipal identifies in-process requests. An Envelope can name any principal, so a stage
// that grants privileges must check the origin, not for this value.
var internalPrincipal = Principal{Type: "Node", Name: "INTERNAL"}

// charge counts memory that the request holds; see server.Request.Charge.
func (c *Context) charge(n int) bool { return c.Request == nil || c.Request.Charge(n) }

// release frees the request's frame buffer early; see server.Request.Release.
func (c *Context) release() {
	if c.Request != nil {
		c.Request.Release()
	}
}

// code is backend.ErrorCode, and logs an unmapped error.
func (c *Context) code(err error) int16 {
	c.logUnmapped(err)
	return backend.ErrorCode(err)
}

// errorFor is backend.ErrorCodeAndMessage, and logs an unmapped error.
func (c *Context) errorFor(err error) (int16, *string) {
	c.logUnmapped(err)
	return backend.ErrorCodeAndMessage(err)
}

func (c *Context) logUnmapped(err error) {
	if err == nil || c.handlers == nil || backend.IsMapped(err) {
		return
	}
	c.handlers.Log.Error("unexpected error while serving a request", zap.Error(err),
		zap.String("api", kmsg.NameForKey(c.Key)), zap.Int16("version", c.Version), zap.String("client", c.ClientID))
}
