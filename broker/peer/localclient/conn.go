package localclient

import (
	"context"
	"net"
	"net/netip"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/peer/noderpc"
	"sluice/internal/auth/acl"
	"sluice/protocol/frame"
)

// conn is the client's end of an in-memory connection to one broker.
type conn struct {
	net.Conn
	cancel context.CancelFunc
}

// Close also ends the request in flight and any share session, as closing a socket does.
func (c conn) Close() error {
	c.cancel()
	return c.Conn.Close()
}

// openConn returns a connection whose requests go along r until either side fails or ctx ends.
func openConn(ctx context.Context, r *route, user User) net.Conn {
	ctx, cancel := context.WithCancel(ctx)
	near, far := net.Pipe()
	context.AfterFunc(ctx, func() { _ = far.Close() })
	go func() {
		defer r.close()
		defer cancel()
		for {
			// Kafka's protocol has no response for these failures. A broker would disconnect too.
			if err := relay(ctx, far, r, user); err != nil {
				return
			}
		}
	}()
	return conn{near, cancel}
}

// relay passes one request from the client to the broker, and its response back.
func relay(ctx context.Context, client net.Conn, r *route, user User) error {
	request, err := noderpc.ReadFrame(client)
	if err != nil {
		return err
	}
	header, _, err := frame.ParseRequestHeader(request, nil)
	if err != nil {
		return err
	}
	caller := caller{broker: r.broker, user: user.Name, api: header.Key}
	if header.ClientID != nil {
		caller.clientID = *header.ClientID
	}
	if err := r.brokers.throttles.wait(ctx, caller); err != nil {
		return err
	}
	if header.Key == kmsg.ShareFetch.Int16() {
		r.pin() // a share session ends with the connection that opened it
	}
	response, err := noderpc.Sender(r.send).Call(ctx, noderpc.AsUser, user.envelope(request))
	if err != nil {
		return err
	}
	// Before the response, so that the client's next request cannot miss the pause.
	r.brokers.throttles.pause(caller, time.Duration(response.UserThrottleMs)*time.Millisecond)
	if len(response.Payload) == 0 { // Produce with acks=0
		return nil
	}
	_, err = client.Write(frame.PutLength(append(make([]byte, frame.LengthBytes), response.Payload...)))
	return err
}

// envelope returns the payload of AsUser for a request with its header.
func (u User) envelope(request []byte) []byte {
	principal := kmsg.DefaultPrincipalData{Type: "User", Name: u.Name, TokenAuthenticated: u.TokenAuthenticated}
	host := netip.IPv4Unspecified()
	if u.Addr.IsValid() {
		host = u.Addr.Unmap()
	}
	envelope := kmsg.EnvelopeRequest{RequestData: request, RequestPrincipal: acl.EncodePrincipal(principal, u.Groups), ClientHostAddress: host.AsSlice()}
	return envelope.AppendTo(nil)
}
