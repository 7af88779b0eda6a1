package hooks

import (
	"context"
	"net"
	"sync"

	"sluice/broker/node"
)

// Clients tells whether another process has connected to the nodes of this one. The nodes also connect
// to each other, so a connection is a client's only if no node has dialed it.
//
// The zero value is ready, and is safe for concurrent use.
type Clients struct {
	mu sync.Mutex
	// unmatched has the accepted connections minus those that a node has dialed. Either end can be
	// counted first. No entry is zero.
	unmatched map[route]int
}

type route struct{ from, to string }

// Watch makes a node report its connections to c.
func (c *Clients) Watch(o *node.Options) {
	listen, dial := o.Listen, o.Dial
	if dial == nil {
		dial = new(net.Dialer).DialContext
	}
	o.Listen = func(address string) (net.Listener, error) {
		l, err := listen(address)
		if err != nil {
			return nil, err
		}
		return watchedListener{l, c}, nil
	}
	o.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := dial(ctx, network, address)
		if err == nil {
			c.count(conn.LocalAddr(), conn.RemoteAddr(), -1)
		}
		return conn, err
	}
}

// Connected reports whether a client has connected to any port of the nodes.
func (c *Clients) Connected() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, n := range c.unmatched {
		if n > 0 {
			return true
		}
	}
	return false
}

func (c *Clients) count(from, to net.Addr, delta int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.unmatched == nil {
		c.unmatched = map[route]int{}
	}
	r := route{from.String(), to.String()}
	c.unmatched[r] += delta
	if c.unmatched[r] == 0 {
		delete(c.unmatched, r)
	}
}

// watchedListener passes its connections on unchanged, so the server can still use sendfile.
type watchedListener struct {
	net.Listener
	clients *Clients
}

func (l watchedListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err == nil {
		l.clients.count(conn.RemoteAddr(), conn.LocalAddr(), 1)
	}
	return conn, err
}
