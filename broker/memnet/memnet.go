// Package memnet is an in-memory network for embedded brokers and their clients. Connections block
// only on channels, so they work inside a testing/synctest bubble. All types are safe for
// concurrent use.
package memnet

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"sync"
	"syscall"
)

// Network is an isolated network with arbitrary host names. The zero value is ready to use.
type Network struct {
	mu        sync.Mutex
	listeners map[string]*listener // by HOST:PORT
	ports     int                  // number of ephemeral ports allocated
}

// firstPort is the lowest ephemeral port.
const firstPort = 49152

// backlog limits the connections waiting to be accepted. Further ones are refused.
const backlog = 1024

// Listen listens on HOST:PORT. Port 0 selects a free port. Wildcard hosts are not supported.
func (n *Network) Listen(address string) (net.Listener, error) {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return nil, &net.OpError{Op: "listen", Net: "mem", Err: err}
	}
	if host == "" || net.ParseIP(host).IsUnspecified() {
		return nil, &net.OpError{Op: "listen", Net: "mem", Err: fmt.Errorf("%s: wildcard hosts are not supported on an in-memory network", address)}
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if port == "0" {
		address = net.JoinHostPort(host, strconv.Itoa(n.nextPortLocked()))
	}
	if n.listeners[address] != nil {
		return nil, &net.OpError{Op: "listen", Net: "mem", Addr: addr(address), Err: syscall.EADDRINUSE}
	}
	l := &listener{network: n, address: addr(address), arrived: make(chan net.Conn, backlog), closed: make(chan struct{})}
	if n.listeners == nil {
		n.listeners = map[string]*listener{}
	}
	n.listeners[address] = l
	return l, nil
}

func (n *Network) nextPortLocked() int {
	n.ports++
	return firstPort + (n.ports-1)%(1<<16-firstPort)
}

// DialContext has the signature of net.Dialer.DialContext and ignores the network argument.
func (n *Network) DialContext(ctx context.Context, _, address string) (net.Conn, error) {
	if err := ctx.Err(); err != nil {
		return nil, &net.OpError{Op: "dial", Net: "mem", Addr: addr(address), Err: err}
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	l := n.listeners[address]
	if l == nil {
		return nil, &net.OpError{Op: "dial", Net: "mem", Addr: addr(address), Err: syscall.ECONNREFUSED}
	}
	near, far := newConns(addr(net.JoinHostPort("client", strconv.Itoa(n.nextPortLocked()))), l.address)
	select {
	case l.arrived <- far:
		return near, nil
	default:
		return nil, &net.OpError{Op: "dial", Net: "mem", Addr: addr(address), Err: syscall.ECONNREFUSED}
	}
}

type listener struct {
	network *Network
	address addr
	arrived chan net.Conn
	closed  chan struct{}
}

// Accept implements net.Listener.
func (l *listener) Accept() (net.Conn, error) {
	select {
	case <-l.closed: // takes priority over pending connections
		return nil, &net.OpError{Op: "accept", Net: "mem", Addr: l.address, Err: net.ErrClosed}
	default:
	}
	select {
	case c := <-l.arrived:
		return c, nil
	case <-l.closed:
		return nil, &net.OpError{Op: "accept", Net: "mem", Addr: l.address, Err: net.ErrClosed}
	}
}

// Close implements net.Listener. It also closes connections that were not yet accepted.
func (l *listener) Close() error {
	l.network.mu.Lock()
	defer l.network.mu.Unlock()
	select {
	case <-l.closed:
		return &net.OpError{Op: "close", Net: "mem", Addr: l.address, Err: net.ErrClosed}
	default:
	}
	close(l.closed)
	delete(l.network.listeners, string(l.address))
	var err error
	for {
		select {
		case c := <-l.arrived:
			err = errors.Join(err, c.Close())
		default:
			return err
		}
	}
}

// Addr implements net.Listener.
func (l *listener) Addr() net.Addr { return l.address }

// addr is HOST:PORT.
type addr string

func (addr) Network() string  { return "mem" }
func (a addr) String() string { return string(a) }
