package listener

import (
	"errors"
	"net"
	"sync"
)

// A Gate makes the listeners that it has bound refuse connections for a while. That is the one sign
// at which every client tries another node: some take a connection that is accepted and then closed
// for a wrong security setting. It is safe for concurrent use.
type Gate struct {
	listen func(address string) (net.Listener, error)

	mu      sync.Mutex
	changed sync.Cond // on mu; a listener has been bound again or closed
	all     []*gated
}

// gated is a listener of a Gate, whose mu guards it.
type gated struct {
	gate    *Gate
	address net.Addr
	asked   string       // the address for listen, with the port that it has chosen
	inner   net.Listener // nil while the gate is shut, and after Close
	closed  bool
}

// NewGate returns an open gate. A nil listen is TCP.
func NewGate(listen func(address string) (net.Listener, error)) *Gate {
	g := &Gate{listen: listen}
	if listen == nil {
		g.listen = func(address string) (net.Listener, error) { return net.Listen("tcp", address) }
	}
	g.changed.L = &g.mu
	return g
}

// Listen binds HOST:PORT.
func (g *Gate) Listen(address string) (net.Listener, error) {
	inner, err := g.listen(address)
	if err != nil {
		return nil, err
	}
	host, _, _ := net.SplitHostPort(address)
	_, port, _ := net.SplitHostPort(inner.Addr().String())
	l := &gated{gate: g, address: inner.Addr(), asked: net.JoinHostPort(host, port), inner: inner}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.all = append(g.all, l)
	return l, nil
}

// Shut unbinds the addresses. Accept waits meanwhile.
func (g *Gate) Shut() {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, l := range g.all {
		_ = l.unbindLocked() // the socket is gone either way
	}
}

// Open binds the addresses again. After an error, call it again.
func (g *Gate) Open() (err error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, l := range g.all {
		if l.inner != nil || l.closed {
			continue
		}
		inner, listenErr := g.listen(l.asked)
		if listenErr == nil {
			l.inner = inner
		}
		err = errors.Join(err, listenErr)
	}
	g.changed.Broadcast()
	return err
}

func (l *gated) unbindLocked() error {
	inner := l.inner
	if inner == nil {
		return nil
	}
	l.inner = nil
	return inner.Close()
}

// bound waits while the gate is shut. It returns nil after Close.
func (l *gated) bound() net.Listener {
	l.gate.mu.Lock()
	defer l.gate.mu.Unlock()
	for l.inner == nil && !l.closed {
		l.gate.changed.Wait()
	}
	return l.inner
}

func (l *gated) Accept() (net.Conn, error) {
	for inner := l.bound(); inner != nil; {
		conn, err := inner.Accept()
		if err == nil {
			return conn, nil
		}
		before := inner
		if inner = l.bound(); inner == before {
			return nil, err
		}
	}
	return nil, net.ErrClosed
}

func (l *gated) Close() error {
	l.gate.mu.Lock()
	defer l.gate.mu.Unlock()
	l.closed = true
	l.gate.changed.Broadcast()
	return l.unbindLocked()
}

func (l *gated) Addr() net.Addr { return l.address }
