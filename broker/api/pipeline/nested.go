package pipeline

import (
	"bytes"
	"context"
	"net"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/peer/noderpc"
	"sluice/broker/security/authz"
	"sluice/broker/security/quota"
	"sluice/internal/auth/acl"
	"sluice/protocol/codec"
	"sluice/protocol/frame"
	"sluice/protocol/kafkaerr"
)

// nested returns the Context for a request inside c's. It shares c's connection and frame buffer.
func (c *Context) nested(o origin) *Context {
	return &Context{
		Context: c.Context, Listener: c.Listener, LocalAddr: c.LocalAddr, NowMs: c.NowMs,
		Request: c.Request, pipeline: c.pipeline, origin: o,
	}
}

// invokeNested runs a nested request. seal turns its final reply into that of c.
func (c *Context) invokeNested(inner *Context, body []byte, seal func(Reply) Reply) Reply {
	inner.sink = func(r Reply) { c.Complete(c.Guard(func() Reply { return seal(r) })) }
	reply := c.Guard(func() Reply { return c.pipeline.invokeEncoded(inner, body) })
	if reply.kind == replyPending {
		return reply
	}
	return seal(reply)
}

// open fills in c from an envelope and returns the inner request's body.
func (c *Context) open(request *kmsg.EnvelopeRequest) ([]byte, *kerr.Error) {
	var err error
	c.Principal, err = parsePrincipal(request.RequestPrincipal)
	if err != nil {
		return nil, kerr.PrincipalDeserializationFailure
	}
	if n := len(request.ClientHostAddress); n != net.IPv4len && n != net.IPv6len {
		return nil, kerr.InvalidRequest
	}
	c.RemoteAddr = &net.TCPAddr{IP: bytes.Clone(request.ClientHostAddress)} // outlives the frame buffer
	header, body, err := frame.ParseRequestHeader(request.RequestData, nil)
	if err != nil {
		return nil, kerr.UnsupportedVersion
	}
	c.Key, c.Version, c.CorrelationID = header.Key, header.Version, header.CorrelationID
	if header.ClientID != nil {
		c.ClientID = *header.ClientID
	}
	c.row = c.envelopedRow()
	switch {
	case c.Key < 0 || c.Key > kmsg.MaxKey:
		return nil, kerr.UnsupportedVersion
	case c.row == nil:
		return nil, kerr.InvalidRequest
	}
	return body, nil
}

// envelopedRow returns the row for the request in an Envelope, or nil if it may not arrive that way.
func (c *Context) envelopedRow() *Row {
	if c.origin == originDelegated {
		return c.pipeline.delegatedRow(c.Key)
	}
	if row := c.pipeline.controllerTable.find(c.Key); row != nil && row.FromEnvelope {
		return row
	}
	return nil
}

// ServeEnvelope runs the request that a broker has forwarded, as its client.
func (h *Pipeline) ServeEnvelope(c *Context, request *kmsg.EnvelopeRequest) Reply {
	inner := c.nested(originForwarded)
	body, code := inner.open(request)
	if code != nil {
		return Respond(Failed(request, code.Code, nil))
	}
	// Brokers leave these checks to the controller. One without an authorizer would allow everything.
	if policy, found := acl.PolicyIn(request); found && h.Authorizer == nil {
		inner.forwardersAuthorizer = authz.New(policy, h.Audit)
		inner.forwardersAuthorizer.Load(func() *acl.Index { return h.Controller.Image().ACLIndex() })
	}
	return c.invokeNested(inner, body, inner.seal)
}

// seal wraps the inner request's reply in an Envelope response.
func (c *Context) seal(r Reply) Reply {
	envelope := kmsg.NewPtrEnvelopeResponse()
	if r.kind == replyUnreadable {
		envelope.ErrorCode = kerr.UnsupportedVersion.Code
		return Respond(envelope)
	}
	if r.kind != replyRespond {
		r.Discard()
		envelope.ErrorCode = kerr.UnknownServerError.Code
		return Respond(envelope)
	}
	notActive := kerr.NotController
	if c.Key == kmsg.DescribeQuorum.Int16() {
		notActive = kerr.NotLeaderForPartition // how a quorum follower responds
	}
	if codec.HasCode(r.response, notActive.Code) {
		envelope.ErrorCode = kerr.NotController.Code
		return Respond(envelope)
	}
	r.response.SetVersion(c.Version)
	var err error
	envelope.ResponseData, err = codec.AppendResponse(frame.AppendResponseHeader(nil, c.Key, c.Version, c.CorrelationID), r.response)
	if err != nil {
		envelope.ErrorCode = kerr.UnknownServerError.Code
	}
	return Respond(envelope)
}

// loginAPIs cannot run in AsUser: they belong to a connection, or deal in credentials that would
// outlast the user's login to the service.
var loginAPIs = []kmsg.Key{
	kmsg.SASLHandshake, kmsg.SASLAuthenticate,
	kmsg.CreateDelegationToken, kmsg.RenewDelegationToken, kmsg.ExpireDelegationToken, kmsg.DescribeDelegationToken,
}

// CallAsNode runs the request in the payload of noderpc.AsNode.
func (h *Pipeline) CallAsNode(c *Context, payload []byte) Reply {
	header, body, err := frame.ParseRequestHeader(payload, nil)
	if err != nil {
		return Respond(c.CallResponse(nil, kerr.InvalidRequest))
	}
	inner := c.nested(originNode)
	inner.Principal, inner.RemoteAddr, inner.ClientID = c.Principal, c.RemoteAddr, c.ClientID // for the audit log
	inner.Key, inner.Version, inner.row = header.Key, header.Version, h.table.find(header.Key)
	// A node sends the controller's APIs to the controller, so a broker need not forward them.
	if !noderpc.IsNodeAPI(inner.Key) || inner.row == nil || inner.row.Forward && h.Kind != ControllerListener {
		return Respond(c.CallResponse(nil, kerr.InvalidRequest))
	}
	return c.invokeNested(inner, body, inner.sealCall)
}

// OpenDelegated returns the context and the body of the user's request in a call's payload.
func (h *Pipeline) OpenDelegated(c *Context, payload []byte) (user *Context, body []byte, err error) {
	envelope := kmsg.NewPtrEnvelopeRequest()
	if err := codec.DecodeRequest(envelope, payload, c.maxResultBytes(), c.Charge); err != nil {
		return nil, nil, kerr.InvalidRequest
	}
	user = c.nested(originDelegated)
	user.Listener = h.Config().InterBrokerListenerName // a call within the process has none
	body, refusal := user.open(envelope)
	if refusal != nil {
		return nil, nil, refusal
	}
	return user, body, nil
}

// CallAsUser runs the request that OpenDelegated has returned, and responds to its call.
func (c *Context) CallAsUser(user *Context, body []byte) Reply {
	defer user.chargeRequestTime()
	return c.invokeNested(user, body, user.sealCall)
}

// MeterCall applies the user's quotas to a call that OpenDelegated has returned, and that no row serves.
// The caller defers charge, and puts the result of throttleMs into the response.
func (c *Context) MeterCall(body []byte) (charge func(), throttleMs func() int32) {
	startMetering(c, inbound{body: body})
	return c.chargeRequestTime, func() int32 {
		c.RecordUsage(quota.Request, 0)
		return c.usage.throttleMs.Load()
	}
}

// RunForUser runs a request of c's API as this node, because the user has been authorized and charged. It
// waits for the response even if the user has gone. The limits of a topic still apply.
func (c *Context) RunForUser(request kmsg.Request) (kmsg.Response, error) {
	request.SetVersion(c.row.Max)
	return c.pipeline.invokeAndWait(&Context{
		Context: context.WithoutCancel(c), Principal: internalPrincipal, Key: c.Key, Version: c.row.Max,
		NowMs: c.pipeline.NowMs(), pipeline: c.pipeline, row: c.row, origin: originInternal, forUser: true,
	}, request)
}

// delegatedRow returns the row for the request in AsUser, or nil if it may not arrive that way.
func (h *Pipeline) delegatedRow(key int16) *Row {
	if slices.Contains(loginAPIs, kmsg.Key(key)) {
		return nil
	}
	return h.table.find(key)
}

// sealCall wraps the reply to a nested request in the response to its call.
func (c *Context) sealCall(r Reply) Reply {
	body, err := r.body(c.Version)
	if err != nil { // only the nested request fails, not the connection that it shares with others
		return Respond(c.CallResponse(nil, kafkaerr.New(kerr.UnknownServerError, err.Error())))
	}
	var payload []byte
	if r.kind != replyNone {
		payload = append(frame.AppendResponseHeader(nil, c.Key, c.Version, c.CorrelationID), body...)
	}
	response := c.CallResponse(payload, nil)
	response.UserThrottleMs = c.usage.throttleMs.Load()
	return Respond(response)
}

// CallResponse returns the response that carries a payload, or else err.
func (c *Context) CallResponse(payload []byte, err error) *noderpc.Response {
	response := &noderpc.Response{Payload: payload}
	if err == nil {
		err = response.Check()
	}
	if err != nil {
		response.Payload = nil
		response.ErrorCode, response.ErrorMessage = c.DetailedError(err)
	}
	return response
}
