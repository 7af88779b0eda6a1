package api

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"sluice/protocol/frame"
	"sluice/replication/metadata"
)

// forwardTimeout is how long it is tried to bring a client's request to the active controller, as in Apache Kafka.
const forwardTimeout = 60 * time.Second

// errNotTaken says that the active controller serves no such request in the version of the client, as can be while a cluster is upgraded.
var errNotTaken = errors.New("the active controller does not serve this version")

// channel takes a request of this node to the active controller.
func (h *Handlers) channel(ctx context.Context, request kmsg.Request) (kmsg.Response, error) {
	if h.Channel == nil {
		return h.Call(ctx, request)
	}
	return h.Channel.Request(ctx, request)
}

// inTime is a passed deadline in Kafka's terms: without a message.
func inTime(err error) error {
	if errors.Is(err, context.DeadlineExceeded) {
		return &metadata.Error{Code: kerr.RequestTimedOut.Code}
	}
	return err
}

// forward answers a client with what the active controller says to its request.
func (h *Handlers) forward(c *Context, request kmsg.Request) Reply {
	return c.besideReply(func() Reply {
		response, err := h.inEnvelope(c, request, c.Request.Body)
		switch {
		case errors.Is(err, errNotTaken):
			return Hangup(err.Error()) // the client connects anew and asks what is served
		case err != nil:
			return Respond(c.failed(request, err))
		}
		return Respond(response)
	})
}

// pass is forward for what this broker leaves of a client's request to the active controller.
func (h *Handlers) pass(c *Context, request kmsg.Request) (kmsg.Response, error) {
	if h.Channel == nil {
		return h.Call(context.WithoutCancel(c), request)
	}
	return h.inEnvelope(c, request, request.AppendTo(nil))
}

// inEnvelope brings a request to the active controller in the name of the client.
func (h *Handlers) inEnvelope(c *Context, request kmsg.Request, body []byte) (kmsg.Response, error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(c), forwardTimeout)
	defer cancel()
	answer, err := h.Channel.Request(ctx, c.envelope(body))
	if err != nil {
		return nil, inTime(err)
	}
	envelope, ok := answer.(*kmsg.EnvelopeResponse)
	if !ok {
		return nil, fmt.Errorf("the controller answered an envelope with %T", answer)
	}
	switch envelope.ErrorCode {
	case 0:
	case kerr.UnsupportedVersion.Code:
		return nil, errNotTaken
	default:
		h.Log.Warn("a forwarded request was refused", zap.String("api", kmsg.NameForKey(c.Key)), zap.Error(kerr.ErrorForCode(envelope.ErrorCode)))
		return nil, &metadata.Error{Code: kerr.UnknownServerError.Code}
	}
	response := request.ResponseKind()
	_, rest, err := frame.ParseResponseHeader(envelope.ResponseData, c.Key, c.Version)
	if err == nil {
		err = response.ReadFrom(rest)
	}
	if err != nil {
		return nil, fmt.Errorf("the answer in an envelope: %w", err)
	}
	return response, nil
}

// envelope is the client's request as it goes to the active controller.
func (c *Context) envelope(body []byte) *kmsg.EnvelopeRequest {
	envelope := kmsg.NewPtrEnvelopeRequest()
	header := frame.RequestHeader{Key: c.Key, Version: c.Version, CorrelationID: c.CorrelationID, ClientID: &c.ClientID}
	envelope.RequestData = append(frame.AppendRequestHeader(make([]byte, 0, len(body)+len(c.ClientID)+16), header), body...)
	envelope.RequestPrincipal = c.Principal.append(nil)
	envelope.ClientHostAddress = addressBytes(c.RemoteAddr)
	return envelope
}

// addressBytes are the 4 or 16 bytes of an IP address; those of 0.0.0.0 where there is none.
func addressBytes(a net.Addr) []byte {
	if a != nil {
		if at, err := netip.ParseAddrPort(a.String()); err == nil {
			return at.Addr().Unmap().AsSlice()
		}
	}
	return make([]byte, 4)
}

// principalVersion is the version of a principal's bytes, which begin with it.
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
