package api

// NodeCall: the private RPC between Sluice nodes; see package noderpc.
//
// Version 0, on the inter-broker listener and the controller listeners. Its row is outside the
// table, so that clients see neither it nor a difference in ApiVersions.

import (
	"cmp"
	"encoding/json"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/internal/auth/acl"
	"sluice/internal/broker/peer/noderpc"
	"sluice/internal/broker/share/shareadmin"
	"sluice/internal/broker/wire/codec"
	"sluice/internal/contract/kafkaerr"
	"sluice/protocol/frame"
)

var nodeCallRow = route(noderpc.Key, 0, 0, (*Handlers).nodeCall, ofForwarded).named(noderpc.Name).pipelined()

// loginAPIs cannot run in AsUser: they belong to a connection, or deal in credentials that would
// outlast the user's login to the service.
var loginAPIs = []kmsg.Key{
	kmsg.SASLHandshake, kmsg.SASLAuthenticate,
	kmsg.CreateDelegationToken, kmsg.RenewDelegationToken, kmsg.ExpireDelegationToken, kmsg.DescribeDelegationToken,
}

var errConsoleOff = kafkaerr.New(kerr.PolicyViolation, "The broker has sluice.console.access=off.")

// servesNodes reports whether a listener serves node calls.
func (h *Handlers) servesNodes(listener string) bool {
	return h.Kind == ControllerListener || listener == h.Config().InterBrokerListenerName
}

// offersNodeCalls reports whether an ApiVersions request comes from a Sluice node. That is only its
// claim: each call is authorized.
func (c *Context) offersNodeCalls(request *kmsg.ApiVersionsRequest) bool {
	return c.origin == originNetwork && request.ClientSoftwareName == "sluice" &&
		peerClientID.MatchString(c.ClientID) && c.handlers.servesNodes(c.Listener)
}

func (h *Handlers) nodeCall(c *Context, call *noderpc.Request) Reply {
	if err := cmp.Or(h.checkCaller(c, call), call.Check(h.Kind == ControllerListener)); err != nil {
		return Respond(c.callResponse(nil, err))
	}
	switch call.Method {
	case noderpc.AsNode:
		return h.callAsNode(c, call.Payload)
	case noderpc.AsUser:
		return h.callAsUser(c, call.Payload)
	case noderpc.Queue:
		return h.callQueue(c, call.Payload)
	case noderpc.Jobs:
		return h.callJobs(c, call.Payload)
	case noderpc.AppendAt:
		return h.callAppendAt(c, call.Payload)
	case noderpc.Pulse:
		return h.callPulse(c, call.Payload)
	case noderpc.Report:
		return h.callReport(c, call.Payload)
	}
	serve := h.Calls[call.Method]
	if serve == nil {
		return Respond(c.callResponse(nil, kerr.UnsupportedVersion))
	}
	payload := call.Payload
	return c.async(func() kmsg.Response { return c.callResponse(serve(c, payload)) })
}

func (h *Handlers) servesConsoles() bool { return h.Calls[noderpc.Report] != nil }

// checkCaller keeps a client with CLUSTER_ACTION from acting as a node or in a user's name. On a
// controller listener, Kafka lets it do that too.
func (h *Handlers) checkCaller(c *Context, call *noderpc.Request) error {
	if c.origin == originInternal || h.Kind == ControllerListener || call.Admitted(h.Controller.Image()) {
		return nil
	}
	h.Audit.Denied(c.actor(), acl.ClusterAction.OnCluster(), acl.Decision{Reason: "the caller is not a node of the cluster"})
	return kafkaerr.New(kerr.ClusterAuthorizationFailed, "Only the nodes of the cluster may send NodeCall.")
}

// callResponse returns the response that carries a payload, or else err.
func (c *Context) callResponse(payload []byte, err error) *noderpc.Response {
	response := &noderpc.Response{Payload: payload}
	if err == nil {
		err = response.Check()
	}
	if err != nil {
		response.Payload = nil
		response.ErrorCode, response.ErrorMessage = c.detailedError(err)
	}
	return response
}

func (h *Handlers) callAsNode(c *Context, payload []byte) Reply {
	header, body, err := frame.ParseRequestHeader(payload, nil)
	if err != nil {
		return Respond(c.callResponse(nil, kerr.InvalidRequest))
	}
	inner := c.nested(originNode)
	inner.Principal, inner.RemoteAddr, inner.ClientID = c.Principal, c.RemoteAddr, c.ClientID // for the audit log
	inner.Key, inner.Version, inner.row = header.Key, header.Version, h.table.find(header.Key)
	// A node sends the controller's APIs to the controller, so a broker need not forward them.
	if !noderpc.IsNodeAPI(inner.Key) || inner.row == nil || inner.row.forward && h.Kind != ControllerListener {
		return Respond(c.callResponse(nil, kerr.InvalidRequest))
	}
	return c.invokeNested(inner, body, inner.sealCall)
}

// openDelegated returns the context and the body of the user's request in a call's payload.
func (h *Handlers) openDelegated(c *Context, payload []byte) (user *Context, body []byte, err error) {
	envelope := kmsg.NewPtrEnvelopeRequest()
	if err := codec.DecodeRequest(envelope, payload, c.maxResultBytes(), c.charge); err != nil {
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

func (h *Handlers) callAsUser(c *Context, payload []byte) Reply {
	inner, body, err := h.openDelegated(c, payload)
	if err != nil {
		return Respond(c.callResponse(nil, err))
	}
	if inner.ClientID == noderpc.ConsoleClientID && !h.servesConsoles() {
		return Respond(c.callResponse(nil, errConsoleOff))
	}
	defer inner.chargeRequestTime()
	return c.invokeNested(inner, body, inner.sealCall)
}

// delegatedRow returns the row for the request in AsUser, or nil if it may not arrive that way.
func (h *Handlers) delegatedRow(key int16) *row {
	if slices.Contains(loginAPIs, kmsg.Key(key)) {
		return nil
	}
	return h.table.find(key)
}

// sealCall wraps the reply to a nested request in the response to its call.
func (c *Context) sealCall(r Reply) Reply {
	body, err := r.body(c.Version)
	if err != nil { // only the nested request fails, not the connection that it shares with others
		return Respond(c.callResponse(nil, kafkaerr.New(kerr.UnknownServerError, err.Error())))
	}
	var payload []byte
	if r.kind != replyNone {
		payload = append(frame.AppendResponseHeader(nil, c.Key, c.Version, c.CorrelationID), body...)
	}
	response := c.callResponse(payload, nil)
	response.UserThrottleMs = c.usage.throttleMs.Load()
	return Respond(response)
}

func (h *Handlers) callQueue(c *Context, payload []byte) Reply {
	if !h.shareGroupsEnabled(c) {
		return Respond(c.callResponse(nil, kafkaerr.New(kerr.UnsupportedVersion, "A broker does not support queues.")))
	}
	var call shareadmin.Call
	if err := json.Unmarshal(payload, &call); err != nil {
		return Respond(c.callResponse(nil, kerr.InvalidRequest))
	}
	return c.async(func() kmsg.Response {
		result, err := h.ShareOffsets.ServeQueues(c, &call)
		result.ErrorCode, result.ErrorMessage = c.detailedError(err)
		return c.callResponse(json.Marshal(result))
	})
}

func (h *Handlers) callPulse(c *Context, payload []byte) Reply {
	if h.Pulse == nil {
		return Respond(c.callResponse(nil, kerr.UnsupportedVersion))
	}
	h.checkControllerLogin(c) // a follower gets no other requests
	return Respond(c.callResponse(h.Pulse(payload)))
}

func (h *Handlers) callReport(c *Context, query []byte) Reply {
	serve := h.Calls[noderpc.Report]
	if serve == nil {
		return Respond(c.callResponse(nil, errConsoleOff))
	}
	report, err := serve(c, query)
	if err != nil {
		err = kafkaerr.New(kerr.InvalidRequest, err.Error())
	}
	return Respond(c.callResponse(report, err))
}
