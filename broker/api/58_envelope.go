package api

// Envelope (key 58): a client's request that a broker forwards to the active controller, with the
// client's principal and address (KIP-590).
//
// Version 0, on controller listeners. The response wraps the inner response, header included.
// NOT_CONTROLLER anywhere inside becomes the envelope's error, so that the broker retries.
//
// As in Kafka, an inner request that is malformed or has an unsupported version gets
// UNSUPPORTED_VERSION, and one that may not be forwarded gets INVALID_REQUEST. Unlike Kafka, a
// controller without an authorizer applies the ACLs with the forwarding broker's settings.

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/internal/auth/acl"
	"sluice/internal/broker/security/authz"
	"sluice/internal/broker/wire/codec"
	"sluice/protocol/frame"
)

func (h *Handlers) envelope(c *Context, request *kmsg.EnvelopeRequest) Reply {
	inner := c.nested(originForwarded)
	body, code := inner.open(request)
	if code != nil {
		return Respond(failed(request, code.Code, nil))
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
		r.discard()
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
