// Package nodecall serves NodeCall, the private RPC between Sluice nodes; see package noderpc. It has version
// 0, and is served on the inter-broker listener and the controller listeners.
package nodecall

import (
	"cmp"
	"encoding/json"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/api/pipeline"
	"sluice/broker/api/produce"
	"sluice/broker/coordinator/group"
	"sluice/broker/peer/noderpc"
	"sluice/broker/share"
	"sluice/broker/share/shareadmin"
	"sluice/internal/auth/acl"
	"sluice/protocol/kafkaerr"
)

var errConsoleOff = kafkaerr.New(kerr.PolicyViolation, "The broker has sluice.console.access=off.")

// Handler serves the calls of one listener. A controller's has only Calls and Pulse.
type Handler struct {
	*pipeline.Pipeline
	// Calls serves the methods that need no request handler.
	Calls noderpc.Table
	// Pulse serves noderpc.Pulse, and must not block. It is nil if fast failover is off.
	Pulse func(payload []byte) ([]byte, error)

	Produce      *produce.Handler
	Shares       *share.Leader
	ShareOffsets *shareadmin.Offsets
	// AppendedAt follows each noderpc.AppendAt that has been committed or has timed out. It must not block.
	AppendedAt func(topic string)

	conditionalAppends conditionalAppends
}

// Serve responds to a call.
func (h *Handler) Serve(c *pipeline.Context, call *noderpc.Request) pipeline.Reply {
	if err := cmp.Or(h.checkCaller(c, call), call.Check(h.Kind == pipeline.ControllerListener)); err != nil {
		return pipeline.Respond(c.CallResponse(nil, err))
	}
	switch call.Method {
	case noderpc.AsNode:
		return h.CallAsNode(c, call.Payload)
	case noderpc.AsUser:
		return h.callOfUser(c, call.Payload)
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
		return pipeline.Respond(c.CallResponse(nil, kerr.UnsupportedVersion))
	}
	payload := call.Payload
	return c.Async(func() kmsg.Response { return c.CallResponse(serve(c, payload)) })
}

// checkCaller keeps a client with CLUSTER_ACTION from acting as a node or in a user's name. On a
// controller listener, Kafka lets it do that too.
func (h *Handler) checkCaller(c *pipeline.Context, call *noderpc.Request) error {
	if c.IsInProcess() || h.Kind == pipeline.ControllerListener || call.Admitted(h.Controller.Image()) {
		return nil
	}
	h.Audit.Denied(c.Actor(), acl.ClusterAction.OnCluster(), acl.Decision{Reason: "the caller is not a node of the cluster"})
	return kafkaerr.New(kerr.ClusterAuthorizationFailed, "Only the nodes of the cluster may send NodeCall.")
}

func (h *Handler) callOfUser(c *pipeline.Context, payload []byte) pipeline.Reply {
	user, body, err := h.OpenDelegated(c, payload)
	if err != nil {
		return pipeline.Respond(c.CallResponse(nil, err))
	}
	if user.ClientID == noderpc.ConsoleClientID && h.Calls[noderpc.Report] == nil {
		return pipeline.Respond(c.CallResponse(nil, errConsoleOff))
	}
	return c.CallAsUser(user, body)
}

func (h *Handler) callQueue(c *pipeline.Context, payload []byte) pipeline.Reply {
	if h.Shares == nil || !c.Offers(group.ShareFeature) {
		return pipeline.Respond(c.CallResponse(nil, kafkaerr.New(kerr.UnsupportedVersion, "A broker does not support queues.")))
	}
	var call shareadmin.Call
	if err := json.Unmarshal(payload, &call); err != nil {
		return pipeline.Respond(c.CallResponse(nil, kerr.InvalidRequest))
	}
	return c.Async(func() kmsg.Response {
		result, err := h.ShareOffsets.ServeQueues(c, &call)
		result.ErrorCode, result.ErrorMessage = c.DetailedError(err)
		return c.CallResponse(json.Marshal(result))
	})
}

func (h *Handler) callPulse(c *pipeline.Context, payload []byte) pipeline.Reply {
	if h.Pulse == nil {
		return pipeline.Respond(c.CallResponse(nil, kerr.UnsupportedVersion))
	}
	if h.Kind == pipeline.ControllerListener {
		h.CheckControllerLogin(c) // a follower gets no other requests
	}
	return pipeline.Respond(c.CallResponse(h.Pulse(payload)))
}

func (h *Handler) callReport(c *pipeline.Context, query []byte) pipeline.Reply {
	serve := h.Calls[noderpc.Report]
	if serve == nil {
		return pipeline.Respond(c.CallResponse(nil, errConsoleOff))
	}
	report, err := serve(c, query)
	if err != nil {
		err = kafkaerr.New(kerr.InvalidRequest, err.Error())
	}
	return pipeline.Respond(c.CallResponse(report, err))
}
