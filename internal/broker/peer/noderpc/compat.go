package noderpc

// COMPATIBILITY. This file has the wire formats for peers that lack the RPC: Apache Kafka, and Sluice
// up to release 0.2. broker/api/node_call_compat.go connects the receiving half to the pipeline.
//
//	method   substitute                                         Kafka             0.2 needs
//	AsNode   the Kafka request itself                           a client's ACLs   a client's ACLs
//	Queue    a tagged field of ReadShareGroupStateSummary       ignores it        CLUSTER_ACTION
//	AsUser   an Envelope with a tag, on the broker's listener   disconnects       a super user
//	Report   likewise                                           disconnects       a super user

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/internal/broker/wire/codec"
	"sluice/internal/contract/queuewire"
)

// The numbers of the empty tagged fields that say what an Envelope holds.
const (
	asUserTag = 0x510c0
	reportTag = 0x510c1
)

func (p Peer) sendWithoutRPC(ctx context.Context, request kmsg.Request) (kmsg.Response, error) {
	call, isCall := request.(*Request)
	if !isCall {
		return p.send(ctx, request)
	}
	switch call.Method {
	case Queue:
		return p.sendInSummary(ctx, call)
	case AsUser, Report:
		return p.sendInEnvelope(ctx, call)
	default:
		return &Response{ErrorCode: kerr.UnsupportedVersion.Code}, nil
	}
}

func (p Peer) sendInSummary(ctx context.Context, call *Request) (kmsg.Response, error) {
	request := kmsg.NewPtrReadShareGroupStateSummaryRequest()
	queuewire.Put(&request.UnknownTags, json.RawMessage(call.Payload))
	response, err := p.send(ctx, request)
	if err != nil {
		return nil, err
	}
	result := queuewire.Get[json.RawMessage](&response.(*kmsg.ReadShareGroupStateSummaryResponse).UnknownTags)
	if result == nil {
		const message = "A broker does not support queues, or denies CLUSTER_ACTION to its peers."
		return &Response{ErrorCode: kerr.UnsupportedVersion.Code, ErrorMessage: new(message)}, nil
	}
	return &Response{Payload: *result}, nil
}

// CallInSummary returns the call in a ReadShareGroupStateSummary request, or nil. The call does not
// alias the request.
func CallInSummary(request *kmsg.ReadShareGroupStateSummaryRequest) *Request {
	payload := queuewire.Get[json.RawMessage](&request.UnknownTags)
	if payload == nil {
		return nil
	}
	return &Request{Method: Queue, Payload: *payload}
}

// InSummary returns the response to a call from CallInSummary.
func (r *Response) InSummary() *kmsg.ReadShareGroupStateSummaryResponse {
	response := kmsg.NewPtrReadShareGroupStateSummaryResponse()
	if r.ErrorCode == 0 {
		queuewire.Put(&response.UnknownTags, json.RawMessage(r.Payload))
	}
	return response
}

// sendInEnvelope uses a connection of its own, because package transport sends only the APIs that
// the peer lists.
func (p Peer) sendInEnvelope(ctx context.Context, call *Request) (kmsg.Response, error) {
	request := kmsg.NewPtrEnvelopeRequest()
	if call.Method == Report {
		request.RequestData = call.Payload
		request.UnknownTags.Set(reportTag, nil)
	} else {
		if err := request.ReadFrom(call.Payload); err != nil {
			return nil, err
		}
		request.UnknownTags.Set(asUserTag, nil)
	}
	conn, err := p.Dial(ctx, "tcp", p.Node.Address())
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	response := kmsg.NewPtrEnvelopeResponse()
	if err := codec.Exchange(conn, new(ConsoleClientID), request, response, maxPayloadBytes); err != nil {
		return nil, cmp.Or(ctx.Err(), err)
	}
	return &Response{ErrorCode: response.ErrorCode, Payload: response.ResponseData}, nil
}

// CallInEnvelope returns the call in an Envelope, or nil. The call does not alias the request.
func CallInEnvelope(request *kmsg.EnvelopeRequest) (call *Request) {
	var method Method
	request.UnknownTags.Each(func(tag uint32, _ []byte) {
		switch tag {
		case asUserTag:
			method = AsUser
		case reportTag:
			method = Report
		}
	})
	switch method {
	case AsUser:
		return &Request{Method: AsUser, Payload: request.AppendTo(nil)}
	case Report:
		return &Request{Method: Report, Payload: bytes.Clone(request.RequestData)}
	default:
		return nil
	}
}

// InEnvelope returns the response to a call from CallInEnvelope.
func (r *Response) InEnvelope() *kmsg.EnvelopeResponse {
	return &kmsg.EnvelopeResponse{ErrorCode: r.ErrorCode, ResponseData: r.Payload}
}
