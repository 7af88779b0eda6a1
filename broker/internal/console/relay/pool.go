package relay

import (
	"cmp"
	"context"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/frame"
)

// idleTimeout is how long the connections outlast the console's last request.
const idleTimeout = 15 * time.Second

// maxIdle is the number of idle connections kept to each broker.
const maxIdle = 4

// Pool keeps connections to other brokers while a console is open. The zero value is ready to use,
// and it is safe for concurrent use.
type Pool struct {
	mu     sync.Mutex
	idle   map[int32][]net.Conn
	expiry *time.Timer
	closed bool
}

// Link returns a link to a broker. dial opens an authenticated connection to its inter-broker
// listener. Link connects at once, so that a Kafka client sees a dial error and tries another broker.
func (p *Pool) Link(ctx context.Context, node int32, dial func(context.Context) (net.Conn, error)) (Link, error) {
	connect := func(ctx context.Context) (net.Conn, error) {
		for conn := p.take(node); conn != nil; conn = p.take(node) {
			if login, ok := conn.(interface{ ExpiresSoon() bool }); !ok || !login.ExpiresSoon() {
				return conn, nil
			}
			conn.Close()
		}
		return dial(ctx)
	}
	conn, err := connect(ctx)
	if err != nil {
		return nil, err
	}
	p.put(node, conn)
	return func(ctx context.Context, request *kmsg.EnvelopeRequest) (*kmsg.EnvelopeResponse, error) {
		conn, err := connect(ctx)
		if err != nil {
			return nil, err
		}
		stop := context.AfterFunc(ctx, func() { conn.Close() })
		response, err := roundTrip(conn, request)
		if !stop() || err != nil {
			for ; conn != nil; conn = p.take(node) { // the idle ones are probably broken too
				conn.Close()
			}
			return nil, cmp.Or(ctx.Err(), err)
		}
		p.put(node, conn)
		return response, nil
	}, nil
}

func roundTrip(conn net.Conn, request *kmsg.EnvelopeRequest) (*kmsg.EnvelopeResponse, error) {
	header := frame.RequestHeader{Key: request.Key(), ClientID: new(ClientID)}
	encoded := request.AppendTo(frame.AppendRequestHeader(make([]byte, frame.LengthBytes), header))
	if _, err := conn.Write(frame.PutLength(encoded)); err != nil {
		return nil, err
	}
	body, err := readFrame(conn)
	if err != nil {
		return nil, err
	}
	if _, body, err = frame.ParseResponseHeader(body, header.Key, header.Version); err != nil {
		return nil, err
	}
	response := kmsg.NewPtrEnvelopeResponse()
	return response, response.ReadFrom(body)
}

// take returns the connection that has been idle longest, or nil.
func (p *Pool) take(node int32) (conn net.Conn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if idle := p.idle[node]; len(idle) > 0 {
		conn = idle[0]
		p.idle[node] = slices.Delete(idle, 0, 1)
	}
	return conn
}

func (p *Pool) put(node int32, conn net.Conn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed || len(p.idle[node]) == maxIdle {
		conn.Close()
		return
	}
	if p.idle == nil {
		p.idle, p.expiry = map[int32][]net.Conn{}, time.AfterFunc(idleTimeout, p.closeIdle)
	}
	p.idle[node] = append(p.idle[node], conn)
	p.expiry.Reset(idleTimeout)
}

func (p *Pool) closeIdle() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, idle := range p.idle {
		for _, conn := range idle {
			conn.Close()
		}
	}
	if p.idle = nil; p.expiry != nil {
		p.expiry.Stop()
	}
}

// Close closes the idle connections, and each busy one when its request completes.
func (p *Pool) Close() {
	p.mu.Lock()
	p.closed = true
	p.mu.Unlock()
	p.closeIdle()
}
