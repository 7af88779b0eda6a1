package pipeline

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"sluice/broker/backend"
	"sluice/internal/auth/acl"
	"sluice/protocol/frame"
	"sluice/replication/metadata"
)

// forwardTimeout limits the retries of a forwarded request, as in Kafka.
const forwardTimeout = 60 * time.Second

// forwardGrace is how long a request is forwarded even without its client, which may exit instead of
// waiting for the response.
const forwardGrace = time.Second

// errControllerVersion means that the active controller does not support the client's request
// version, which can happen during an upgrade.
var errControllerVersion = errors.New("the active controller does not serve this version")

var errControllerKnowsNoGroups = &metadata.Error{
	Code:    kerr.ClusterAuthorizationFailed.Code,
	Message: "The active controller cannot check the groups of your token. It must run Sluice 0.11 or later.",
}

// ToController sends this node's own request to the active controller.
func (h *Pipeline) ToController(ctx context.Context, request kmsg.Request) (kmsg.Response, error) {
	if h.Channel == nil {
		return h.Call(ctx, request)
	}
	return h.Channel.Request(ctx, request)
}

// maxVersion returns the newest version of an API that this node can serve now. A request is
// forwarded in the client's version, so an older controller lowers the limit (KIP-590).
func (h *Pipeline) maxVersion(r *Row) int16 {
	if h.ControllerVersion != nil && r.Forward {
		if version, known := h.ControllerVersion(r.Key); known {
			return min(r.Max, version)
		}
	}
	return r.Max
}

// mapTimeout maps the end of a context to REQUEST_TIMED_OUT without a message, as in Kafka.
func mapTimeout(err error) error {
	if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled) {
		return &metadata.Error{Code: kerr.RequestTimedOut.Code}
	}
	return err
}

// forward sends a client's request to the active controller and relays the response.
func (h *Pipeline) forward(c *Context, in inbound) Reply {
	return c.AsyncReply(func() Reply {
		response, err := h.inEnvelope(c, in.request, in.body)
		switch {
		case errors.Is(err, errControllerVersion):
			return Hangup(err.Error()) // the client reconnects and renegotiates versions
		case err != nil:
			return Respond(c.Failed(in.request, err))
		}
		h.hooks.AfterForward(c, in.request, response)
		return Respond(response)
	})
}

// Pass forwards the part of a client's request that this broker cannot serve, and waits.
func (h *Pipeline) Pass(c *Context, request kmsg.Request) (kmsg.Response, error) {
	if h.Channel == nil {
		return h.callFor(c, request)
	}
	return h.inEnvelope(c, request, request.AppendTo(nil))
}

// forwardContext ends when the client has gone, but not within forwardGrace. Such a client repeats its
// request at another broker. If this one went on too, as Kafka does, a DeleteTopics could reach the
// controller after a network fault, and delete a newer topic of that name.
func forwardContext(client context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(client), forwardTimeout)
	gone := client.Done()
	watch := time.AfterFunc(forwardGrace, func() {
		select {
		case <-gone:
			cancel()
		case <-ctx.Done():
		}
	})
	return ctx, func() {
		watch.Stop()
		cancel()
	}
}

// ChannelFor returns the way to the controller for requests that a client causes. They keep the client's
// identity if the controller must authorize, audit or throttle it.
func (h *Pipeline) ChannelFor(c *Context) backend.ChannelFunc {
	if c.origin == originInternal || h.Authorizer == nil && h.Audit == nil && c.MutationQuota(0) == nil {
		return h.ToController
	}
	return func(ctx context.Context, request kmsg.Request) (kmsg.Response, error) {
		return h.Pass(&Context{
			Context: ctx, Principal: c.Principal, RemoteAddr: c.RemoteAddr, ClientID: c.ClientID,
			Key: request.Key(), Version: request.GetVersion(), pipeline: h,
		}, request)
	}
}

// inEnvelope sends a request to the active controller on behalf of the client.
func (h *Pipeline) inEnvelope(c *Context, request kmsg.Request, body []byte) (kmsg.Response, error) {
	ctx, cancel := forwardContext(c)
	defer cancel()
	h.hooks.BeforeForward(ctx, request)
	outer := c.envelope(body)
	if h.Authorizer != nil {
		h.Authorizer.Policy().AddTo(outer)
	}
	untyped, err := h.Channel.Request(ctx, outer)
	if err != nil {
		return nil, mapTimeout(err)
	}
	envelope, ok := untyped.(*kmsg.EnvelopeResponse)
	if !ok {
		return nil, fmt.Errorf("unexpected response type %T for Envelope", untyped)
	}
	switch code := envelope.ErrorCode; {
	case code == 0:
	case code == kerr.UnsupportedVersion.Code:
		return nil, errControllerVersion
	case code == kerr.PrincipalDeserializationFailure.Code && c.Principal.Groups != nil:
		return nil, errControllerKnowsNoGroups
	default:
		h.Log.Warn("controller rejected forwarded request", zap.String("api", kmsg.NameForKey(c.Key)), zap.Error(kerr.ErrorForCode(envelope.ErrorCode)))
		return nil, &metadata.Error{Code: kerr.UnknownServerError.Code}
	}
	response := request.ResponseKind()
	_, rest, err := frame.ParseResponseHeader(envelope.ResponseData, c.Key, c.Version)
	if err == nil {
		err = response.ReadFrom(rest)
	}
	if err != nil {
		return nil, fmt.Errorf("decoding the forwarded response: %w", err)
	}
	return response, nil
}

// envelope wraps a request body with the client's header, principal and address.
func (c *Context) envelope(body []byte) *kmsg.EnvelopeRequest {
	envelope := kmsg.NewPtrEnvelopeRequest()
	header := frame.RequestHeader{Key: c.Key, Version: c.Version, CorrelationID: c.CorrelationID, ClientID: &c.ClientID}
	envelope.RequestData = append(frame.AppendRequestHeader(make([]byte, 0, len(body)+len(c.ClientID)+16), header), body...)
	envelope.RequestPrincipal = c.Principal.encode()
	envelope.ClientHostAddress = hostAddress(c.RemoteAddr).AsSlice()
	return envelope
}

// principalVersion is the version that prefixes a serialized principal.
const principalVersion = 0

func (p Principal) encode() []byte {
	data := kmsg.DefaultPrincipalData{Version: principalVersion, Type: p.Type, Name: p.Name, TokenAuthenticated: p.TokenAuthenticated}
	return acl.EncodePrincipal(data, p.Groups)
}

func parsePrincipal(b []byte) (Principal, error) {
	p, groups, err := acl.DecodePrincipal(b)
	if err != nil {
		return Principal{}, err
	}
	return Principal{p.Type, p.Name, p.TokenAuthenticated, groups}, nil
}
