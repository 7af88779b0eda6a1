package api

// Envelope (key 58): a client's request that a broker brings to the active controller, with the client's name and address (KIP-590).
//
// Version 0, for controllers only. The answer is the answer to the request inside, header and all; NOT_CONTROLLER anywhere in it becomes
// the envelope's own error, for the broker to look for the controller elsewhere.
//
// As Apache Kafka: UNSUPPORTED_VERSION when the request inside cannot be read or its version is not served, INVALID_REQUEST when it is none that may be forwarded.

import (
	"net"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/internal/codec"
	"sluice/protocol/frame"
)

func (h *Handlers) envelope(c *Context, request *kmsg.EnvelopeRequest) Reply {
	inner := *c
	row, body, code := inner.open(request)
	if code != nil {
		return Respond(failed(request, code.Code, nil))
	}
	forwarded := row.newRequest()
	forwarded.SetVersion(inner.Version)
	if codec.DecodeRequest(forwarded, body, c.charge) != nil {
		return Respond(failed(request, kerr.UnsupportedVersion.Code, nil))
	}
	inner.answer = func(r Reply) { c.complete(inner.seal(r)) }
	reply := row.call(h, &inner, forwarded)
	if reply.kind == replyPending {
		return reply
	}
	return inner.seal(reply)
}

// open makes c the context of the request inside an envelope.
func (c *Context) open(request *kmsg.EnvelopeRequest) (*row, []byte, *kerr.Error) {
	var err error
	if c.Principal, err = parsePrincipal(request.RequestPrincipal); err != nil {
		return nil, nil, kerr.PrincipalDeserializationFailure
	}
	if n := len(request.ClientHostAddress); n != net.IPv4len && n != net.IPv6len {
		return nil, nil, kerr.InvalidRequest
	}
	c.RemoteAddr = &net.TCPAddr{IP: net.IP(request.ClientHostAddress)}
	header, body, err := frame.ParseRequestHeader(request.RequestData, nil)
	if err != nil {
		return nil, nil, kerr.UnsupportedVersion
	}
	c.Key, c.Version, c.CorrelationID, c.ClientID = header.Key, header.Version, header.CorrelationID, ""
	if header.ClientID != nil {
		c.ClientID = *header.ClientID
	}
	c.ClientSoftwareName, c.ClientSoftwareVersion = "", ""
	c.row = c.handlers.controllerTable.find(c.Key)
	switch {
	case c.Key < 0 || c.Key > kmsg.MaxKey:
		return nil, nil, kerr.UnsupportedVersion
	case c.row == nil || !c.row.fromEnvelope:
		return nil, nil, kerr.InvalidRequest
	case c.Version < c.row.min || c.Version > c.row.max:
		return nil, nil, kerr.UnsupportedVersion
	}
	return c.row, body, nil
}

// seal puts the answer to the request inside into the envelope's.
func (c *Context) seal(r Reply) Reply {
	envelope := kmsg.NewPtrEnvelopeResponse()
	if r.kind != replyRespond {
		envelope.ErrorCode = kerr.UnknownServerError.Code
		return Respond(envelope)
	}
	if codec.HasCode(r.response, kerr.NotController.Code) {
		envelope.ErrorCode = kerr.NotController.Code
		return Respond(envelope)
	}
	r.response.SetVersion(c.Version)
	envelope.ResponseData = codec.AppendResponse(frame.AppendResponseHeader(nil, c.Key, c.Version, c.CorrelationID), r.response)
	return Respond(envelope)
}
