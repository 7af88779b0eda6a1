package api

// COMPATIBILITY. Release 0.2 sends its node calls inside two Kafka requests, whose formats are in
// internal/broker/peer/noderpc/compat.go. Both need CLUSTER_ACTION, as a NodeCall does. They carry no
// proof, so a broker serves them only while such a release may be in the cluster.

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/internal/auth/acl"
	"sluice/internal/broker/peer/noderpc"
)

// consoleEnvelopeRow serves Envelopes on the inter-broker listener. ApiVersions does not list it.
var consoleEnvelopeRow = route(kmsg.Envelope, 0, 0, (*Handlers).consoleEnvelope, ofForwarded)

// compatRow returns the row for a key that only an older node sends to this listener, or nil.
func (h *Handlers) compatRow(key int16, listener string) *row {
	if key == consoleEnvelopeRow.key && h.servesConsoles() && h.servesNodes(listener) && h.hasEarlierBroker() {
		return &consoleEnvelopeRow
	}
	return nil
}

func (h *Handlers) hasEarlierBroker() bool { return noderpc.HasEarlierBroker(h.Controller.Image()) }

func (h *Handlers) consoleEnvelope(c *Context, request *kmsg.EnvelopeRequest) Reply {
	call := noderpc.CallInEnvelope(request)
	if call == nil {
		return Hangup("not served on broker listeners")
	}
	return h.serveDisguised(c, call, func(r *noderpc.Response) kmsg.Response { return r.InEnvelope() })
}

// callInSummary serves the call in a ReadShareGroupStateSummary request, if there is one and the
// sender may make it.
func (h *Handlers) callInSummary(c *Context, request *kmsg.ReadShareGroupStateSummaryRequest) (reply Reply, handled bool) {
	call := noderpc.CallInSummary(request)
	if call == nil || !h.hasEarlierBroker() || c.requireCluster(acl.ClusterAction) != nil {
		return Reply{}, false
	}
	return h.serveDisguised(c, call, func(r *noderpc.Response) kmsg.Response { return r.InSummary() }), true
}

// serveDisguised runs an authorized call, and responds in the API that carried it.
func (h *Handlers) serveDisguised(c *Context, call *noderpc.Request, disguise func(*noderpc.Response) kmsg.Response) Reply {
	return c.asyncReply(func() Reply {
		response, err := noderpc.Sender(h.serveAndWait).Call(c, call.Method, call.Payload)
		if response == nil {
			return Hangup(err.Error())
		}
		return Respond(disguise(response))
	})
}

// serveAndWait is Call for this listener's APIs.
func (h *Handlers) serveAndWait(ctx context.Context, request kmsg.Request) (kmsg.Response, error) {
	c, err := h.internalContext(ctx, h.table, request)
	if err != nil {
		return nil, err
	}
	return h.invokeAndWait(c, request)
}

// Relay serves an Envelope in the format of release 0.2's console, as the user that it names.
func (h *Handlers) Relay(ctx context.Context, request *kmsg.EnvelopeRequest) (*kmsg.EnvelopeResponse, error) {
	call := noderpc.CallInEnvelope(request)
	if call == nil {
		call = &noderpc.Request{Method: noderpc.AsUser, Payload: request.AppendTo(nil)}
	}
	response, err := noderpc.Sender(h.serveAndWait).Call(ctx, call.Method, call.Payload)
	if response == nil {
		return nil, err
	}
	return response.InEnvelope(), nil
}
