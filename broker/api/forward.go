package api

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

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

// channel sends this node's own request to the active controller.
func (h *Handlers) channel(ctx context.Context, request kmsg.Request) (kmsg.Response, error) {
	if h.Channel == nil {
		return h.Call(ctx, request)
	}
	return h.Channel.Request(ctx, request)
}

// versionedChannel is a channel that knows which versions the active controller supports.
type versionedChannel interface {
	MaxVersion(key int16) (version int16, known bool)
}

// maxVersion returns the newest version of an API that this node can serve now. A request is
// forwarded in the client's version, so an older controller lowers the limit (KIP-590).
func (h *Handlers) maxVersion(r *row) int16 {
	if channel, ok := h.Channel.(versionedChannel); ok && r.forward {
		if version, known := channel.MaxVersion(r.key); known {
			return min(r.max, version)
		}
	}
	return r.max
}

// mapTimeout maps the end of a context to REQUEST_TIMED_OUT without a message, as in Kafka.
func mapTimeout(err error) error {
	if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled) {
		return &metadata.Error{Code: kerr.RequestTimedOut.Code}
	}
	return err
}

// forward sends a client's request to the active controller and relays the response.
func (h *Handlers) forward(c *Context, in inbound) Reply {
	return c.asyncReply(func() Reply {
		response, err := h.inEnvelope(c, in.request, in.body)
		switch {
		case errors.Is(err, errControllerVersion):
			return Hangup(err.Error()) // the client reconnects and renegotiates versions
		case err != nil:
			return Respond(c.failed(in.request, err))
		}
		h.awaitCreatedTopics(c, in.request, response)
		return Respond(response)
	})
}

// pass forwards the part of a client's request that this broker cannot serve, and waits.
func (h *Handlers) pass(c *Context, request kmsg.Request) (kmsg.Response, error) {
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

// inEnvelope sends a request to the active controller on behalf of the client.
func (h *Handlers) inEnvelope(c *Context, request kmsg.Request, body []byte) (kmsg.Response, error) {
	ctx, cancel := forwardContext(c)
	defer cancel()
	if create, ok := request.(*kmsg.CreateTopicsRequest); ok {
		h.topicCreator().AwaitBrokersFor(ctx, create.Topics)
	}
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
	switch envelope.ErrorCode {
	case 0:
	case kerr.UnsupportedVersion.Code:
		return nil, errControllerVersion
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
	envelope.RequestPrincipal = c.Principal.append(nil)
	envelope.ClientHostAddress = hostAddress(c.RemoteAddr).AsSlice()
	return envelope
}

// principalVersion is the version that prefixes a serialized principal.
const principalVersion = 0

// append writes a principal as Kafka's own serializer does.
func (p Principal) append(dst []byte) []byte {
	return (&kmsg.DefaultPrincipalData{Version: principalVersion, Type: p.Type, Name: p.Name, TokenAuthenticated: p.TokenAuthenticated}).AppendTo(dst)
}

func parsePrincipal(b []byte) (Principal, error) {
	var p kmsg.DefaultPrincipalData
	if err := p.ReadFrom(b); err != nil {
		return Principal{}, err
	}
	return Principal{p.Type, p.Name, p.TokenAuthenticated}, nil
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
func (c *Context) envelopedRow() *row {
	if c.origin == originDelegated {
		return c.handlers.delegatedRow(c.Key)
	}
	if row := c.handlers.controllerTable.find(c.Key); row != nil && row.fromEnvelope {
		return row
	}
	return nil
}
