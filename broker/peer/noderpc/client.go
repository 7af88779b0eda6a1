package noderpc

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/frame"
	"sluice/protocol/kafkaerr"
	"sluice/replication/transport"
)

// A Sender delivers a request to one node and waits for the response.
type Sender func(context.Context, kmsg.Request) (kmsg.Response, error)

// Call runs a method on the node. If the node refuses it, the error is one of Kafka's.
func (s Sender) Call(ctx context.Context, method Method, payload []byte) (*Response, error) {
	request := &Request{Method: method, Payload: payload}
	if err := request.Check(false); err != nil {
		return nil, err
	}
	untyped, err := s(ctx, request)
	if err != nil {
		return nil, err
	}
	response := untyped.(*Response)
	return response, kafkaerr.FromResponse(response.ErrorCode, response.ErrorMessage)
}

// CallJSON is Call for the methods whose payloads are JSON.
func (s Sender) CallJSON(ctx context.Context, method Method, query, result any) error {
	payload, err := json.Marshal(query)
	if err != nil {
		return err
	}
	response, err := s.Call(ctx, method, payload)
	if err != nil {
		return err
	}
	return json.Unmarshal(response.Payload, result)
}

// Peer is another node, which may also run Apache Kafka.
type Peer struct {
	Client *transport.Client
	Node   transport.Node
	Proof  Proof // for a broker's listener; a controller listener needs none
}

// Request is the Sender of a peer. It takes a call, or a Kafka request that this node makes on its
// own behalf. It wraps the latter in AsNode if the request needs more than CLUSTER_ACTION.
func (p Peer) Request(ctx context.Context, request kmsg.Request) (kmsg.Response, error) {
	send := p.send
	if IsNodeAPI(request.Key()) {
		send = p.sendAsNode
	}
	wanted := request.GetVersion()
	response, err := send(ctx, request)
	if unsupported, ok := errors.AsType[*transport.Unsupported](err); ok && unsupported.Key == int16(Key) {
		// Kafka has no NodeCall. It gets the plain request, which needs a client's ACLs there.
		if _, isCall := request.(*Request); isCall {
			return &Response{ErrorCode: kerr.UnsupportedVersion.Code}, nil
		}
		request.SetVersion(wanted)
		return p.send(ctx, request)
	}
	return response, err
}

func (p Peer) send(ctx context.Context, request kmsg.Request) (kmsg.Response, error) {
	if call, isCall := request.(*Request); isCall {
		call.Proof = p.Proof
	}
	return p.Client.Request(ctx, p.Node, request)
}

// sendAsNode sets the request's version as package transport does: a nonzero one is an upper limit.
func (p Peer) sendAsNode(ctx context.Context, request kmsg.Request) (kmsg.Response, error) {
	header := frame.RequestHeader{Key: request.Key(), Version: nodeAPIs[kmsg.Key(request.Key())]}
	if limit := request.GetVersion(); limit != 0 {
		header.Version = min(header.Version, limit)
	}
	request.SetVersion(header.Version)
	payload := request.AppendTo(frame.AppendRequestHeader(nil, header))
	called, err := Sender(p.send).Call(ctx, AsNode, payload)
	if err != nil {
		return nil, err
	}
	response := request.ResponseKind()
	_, body, err := frame.ParseResponseHeader(called.Payload, header.Key, header.Version)
	if err == nil {
		err = response.ReadFrom(body)
	}
	if err != nil {
		return nil, fmt.Errorf("decoding the %s response of %s: %w", kmsg.NameForKey(header.Key), p.Node, err)
	}
	return response, nil
}
