// Package relay carries the console's Kafka requests to any broker on behalf of the console's user.
//
// Each request travels in an Envelope (KIP-590) that names the user: by function call to the local
// broker, and over the inter-broker listener to the others. The receiving broker runs it through
// its request pipeline, so the console needs no access rules of its own and never dials its own
// advertised address. In the responses, a broker's host is its node ID.
package relay

import (
	"context"
	"io"
	"net"
	"net/netip"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/frame"
)

// Kind says what an Envelope holds. It is the number of an empty tagged field, chosen far above
// those that Kafka assigns.
type Kind uint32

// The kinds of Envelope.
const (
	KafkaRequest Kind = 0x510c0 + iota // a request with its header
	ReportQuery                        // a query for the broker's state, in JSON
)

// KindOf returns the kind of an Envelope, or 0 if a console did not send it.
func KindOf(e *kmsg.EnvelopeRequest) (kind Kind) {
	e.UnknownTags.Each(func(tag uint32, _ []byte) {
		if k := Kind(tag); k == KafkaRequest || k == ReportQuery {
			kind = k
		}
	})
	return kind
}

// ClientID identifies the console in Envelopes and in the requests inside them.
const ClientID = "sluice-console"

// Port is the nominal port of every broker.
const Port = 1

// Host returns the host name that stands for a broker.
func Host(node int32) string { return "node-" + strconv.Itoa(int(node)) }

// NodeOf returns the broker that an address made of Host and Port stands for.
func NodeOf(address string) (node int32, ok bool) {
	host, _, _ := strings.Cut(address, ":")
	id, err := strconv.ParseInt(strings.TrimPrefix(host, "node-"), 10, 32)
	return int32(id), err == nil
}

// User is the identity under which requests run.
type User struct {
	Name               string
	TokenAuthenticated bool
	Addr               netip.Addr
}

// A Link delivers an Envelope to one broker and returns the response.
type Link func(context.Context, *kmsg.EnvelopeRequest) (*kmsg.EnvelopeResponse, error)

// Send delivers data on behalf of a user and returns the data of the response.
func (l Link) Send(ctx context.Context, user User, kind Kind, data []byte) ([]byte, error) {
	principal := kmsg.DefaultPrincipalData{Type: "User", Name: user.Name, TokenAuthenticated: user.TokenAuthenticated}
	if !user.Addr.IsValid() {
		user.Addr = netip.IPv4Unspecified()
	}
	request := &kmsg.EnvelopeRequest{
		RequestData: data, RequestPrincipal: principal.AppendTo(nil), ClientHostAddress: user.Addr.Unmap().AsSlice(),
	}
	request.UnknownTags.Set(uint32(kind), nil)
	response, err := l(ctx, request)
	if err != nil {
		return nil, err
	}
	return response.ResponseData, kerr.ErrorForCode(response.ErrorCode)
}

// Serve relays the requests that a Kafka client writes to conn. When either side fails or ctx
// ends, it closes conn.
func (l Link) Serve(ctx context.Context, conn net.Conn, user User) {
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	for {
		request, err := readFrame(conn)
		if err != nil {
			return
		}
		response, err := l.Send(ctx, user, KafkaRequest, request)
		if err != nil {
			return
		}
		if _, err := conn.Write(frame.PutLength(append(make([]byte, frame.LengthBytes), response...))); err != nil {
			return
		}
	}
}

// maxFrameBytes is the default of socket.request.max.bytes.
const maxFrameBytes = 100 << 20

func readFrame(r io.Reader) ([]byte, error) {
	var prefix [frame.LengthBytes]byte
	if _, err := io.ReadFull(r, prefix[:]); err != nil {
		return nil, err
	}
	n, err := frame.Length(prefix[:], maxFrameBytes)
	if err != nil {
		return nil, err
	}
	body := make([]byte, n)
	_, err = io.ReadFull(r, body)
	return body, err
}
