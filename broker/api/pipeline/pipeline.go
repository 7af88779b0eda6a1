// Package pipeline takes each request to its handler, and the reply back. A request passes down the stages in
// this file, which trace, authenticate, meter, decode, forward and authorize it. The handler then gets a
// Context, through which it checks rights, charges quotas and reports errors, and returns a Reply.
//
// Package api has the table of rows. Dispatch is the entry for a connection, Call and Answer are those for the
// node itself, and nested.go has the requests that arrive inside another.
//
// A Pipeline is safe for concurrent use. A Context belongs to one request.
package pipeline

import (
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"
)

// stages is the request pipeline. Every request passes down this list to its handler, and its
// reply passes back up, whether the handler returns it or completes it later. A concern that
// applies to all APIs belongs here, as one stage.
var stages = []stage{
	{origins: originNetwork, onRequest: awaitSetup},
	{origins: originNetwork, onRequest: beginTrace, onReply: endTrace},
	{origins: originNetwork, onReply: logRequest},
	{origins: originNetwork, onReply: countResponse},
	{origins: originNetwork, onReply: watchThrottle},
	{origins: originNetwork, onRequest: authenticate},
	{origins: originNetwork, onRequest: checkKafkaVersion},
	{origins: anyOrigin, onRequest: checkVersion},
	{origins: anyOrigin, onRequest: startMetering, onReply: applyQuotas},
	{origins: anyOrigin, onRequest: decodeBody},
	{origins: originNetwork, onRequest: traceRequest},
	{origins: originNetwork, onRequest: injectFault, onReply: finishFault},
	{origins: originNetwork, onRequest: noteUnattended, onReply: reportErrors},
	{origins: originNetwork, onRequest: watchProduce},
	{origins: originNetwork, onReply: watchAssignment},
	{origins: originNetwork, onRequest: reserveEstimated},
	{origins: originNetwork, onRequest: freezeFeatures},
	{origins: clientOrigins, onRequest: forwardToController},
	{origins: anyOrigin &^ ownOrigins, onRequest: checkAccess, onReply: reportScreened},
}

// origin is how a request reached this node. The values are bits, so they also form sets.
type origin uint8

const (
	// originNetwork is a request read from a connection.
	originNetwork origin = 1 << iota
	// originForwarded is a client's request that a broker passed to the controller. The Envelope
	// around it goes through the pipeline first, as a request of its own.
	originForwarded
	// originInternal is a request that this process makes on its own behalf.
	originInternal
	// originDelegated is a request that a service on some node makes for its user, in noderpc.AsUser.
	originDelegated
	// originNode is a request that another node makes on its own behalf, in noderpc.AsNode. As with
	// originDelegated, the call around it has passed the pipeline first.
	originNode

	// ownOrigins are the cluster's own requests, to which no ACL or quota applies.
	ownOrigins = originInternal | originNode
	// clientOrigins are a client's requests as it sent them to a broker.
	clientOrigins = originNetwork | originDelegated
	anyOrigin     = ownOrigins | clientOrigins | originForwarded
)

// A stage is one step of the pipeline. Either hook may be nil. Per-request state belongs in
// Context, so that passing through a stage allocates nothing.
type stage struct {
	origins origin // requests of other origins skip the stage

	// onRequest runs on the goroutine that received the request. If it returns handled, the later
	// stages and the handler are skipped and reply goes to the earlier stages. Any Reply is
	// allowed: an error response, a Hangup or a pending one.
	//
	// To delay a request, call c.EndBurst and block until a timer fires or c is done. That stalls
	// only the request's connection, and keeps later requests on it from taking effect first.
	onRequest func(c *Context, in inbound) (reply Reply, handled bool)

	// onReply sees the final reply once, on any goroutine, and must not block. It returns the reply
	// to pass on, and must discard a reply that it replaces. To delay the reply, it returns
	// Later and calls rest.resume later.
	onReply func(c *Context, reply Reply, rest replyPath) Reply
}

// inbound is a request on its way to the handler. It aliases the connection's frame buffer, which
// the handler may release, so a stage must copy whatever it needs in onReply.
type inbound struct {
	request kmsg.Request // if encoded is set, empty until decodeBody has run
	body    []byte
	encoded bool // the request arrived as body
}

// invoke runs a request through the pipeline. If it returns a pending Reply, the final one goes
// to c.deliver, possibly before invoke returns.
func (h *Pipeline) invoke(c *Context, in inbound) Reply {
	reply := h.descend(c, in)
	return replyPath{c, c.passed}.ascend(reply)
}

// invokeEncoded is invoke for a request in wire format.
func (h *Pipeline) invokeEncoded(c *Context, body []byte) Reply {
	return h.invoke(c, inbound{request: c.row.NewRequest(), body: body, encoded: true})
}

func (h *Pipeline) descend(c *Context, in inbound) Reply {
	for _, s := range h.stages {
		if s.onRequest != nil && s.origins&c.origin != 0 {
			if reply, handled := s.onRequest(c, in); handled {
				return reply
			}
		}
		c.passed++
	}
	if c.row.response.bound == boundMeasure && c.ReservesResponses() {
		return h.buildMeasured(c, in.request)
	}
	return c.row.call(c, in.request)
}

// Complete supplies the reply to a pending request. Only the first call counts.
func (c *Context) Complete(reply Reply) {
	if c.completed.Swap(true) {
		reply.Discard()
		return
	}
	replyPath{c, c.passed}.resume(reply)
}

// replyPath is the stages that a reply has yet to pass: the first remaining ones, in reverse.
type replyPath struct {
	c         *Context
	remaining uint8
}

func (p replyPath) ascend(reply Reply) Reply {
	for p.remaining > 0 && reply.kind != replyPending {
		p.remaining--
		if s := &p.c.pipeline.stages[p.remaining]; s.onReply != nil && s.origins&p.c.origin != 0 {
			reply = s.onReply(p.c, reply, p)
		}
	}
	return reply
}

// resume passes an asynchronous reply through the remaining stages and delivers it.
func (p replyPath) resume(reply Reply) {
	if reply = p.c.Guard(func() Reply { return p.ascend(reply) }); reply.kind != replyPending {
		p.c.deliver(reply)
	}
}

// deliver hands an asynchronous reply to the request's origin.
func (c *Context) deliver(reply Reply) {
	if c.sink != nil {
		c.sink(reply)
		return
	}
	c.sendReserved(reply)
}

// Guard turns a panic in f into a Hangup. Asynchronous work runs on the goroutine of a
// coordinator, a timer or another client, which must survive a bug in serving this request.
func (c *Context) Guard(f func() Reply) (reply Reply) {
	defer func() {
		if fault := recover(); fault != nil {
			c.logPanic(fault)
			reply = Hangup("internal error")
		}
	}()
	return f()
}

func (c *Context) logPanic(fault any) {
	c.pipeline.Log.Error("panic while serving a request", zap.Any("panic", fault),
		zap.Int16("api", c.Key), zap.Int16("version", c.Version), zap.Stack("stack"))
}
