package api

import (
	"context"
	"net"

	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"sluice/broker/internal/backend"
	"sluice/broker/server"
)

// Context says who asked, when and how, for one request. As a context.Context it ends with the connection. A handler may keep it beyond
// its return.
type Context struct {
	context.Context
	Listener              string // name of the listener that accepted the connection
	LocalAddr, RemoteAddr net.Addr
	Principal             Principal
	ClientID              string // empty when the client sent none
	ClientSoftwareName    string // as told by ApiVersions 3 and up on this connection; empty until then
	ClientSoftwareVersion string
	Key, Version          int16
	CorrelationID         int32
	NowMs                 int64           // wall clock when the request was taken up, milliseconds since 1970
	Request               *server.Request // nil for a request of this process itself

	handlers *Handlers
	row      *row
	answer   func(Reply) // takes a Reply that comes later, where it is not the client's connection that waits for it; may be nil
}

// Principal is who asks, as Kafka names users.
type Principal struct {
	Type, Name         string
	TokenAuthenticated bool // by a delegation token
}

// Anonymous is whoever has not shown who they are.
var Anonymous = Principal{Type: "User", Name: "ANONYMOUS"}

// charge counts memory that the request holds; see server.Request.Charge.
func (c *Context) charge(n int) bool { return c.Request == nil || c.Request.Charge(n) }

// release says that nobody uses the request's bytes any more; see server.Request.Release.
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
