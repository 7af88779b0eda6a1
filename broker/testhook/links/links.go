// Package links tracks the connections between the nodes of one process, so that a test can isolate
// a node from the others. Connections that are not made by its dialers are not affected.
package links

import (
	"context"
	"errors"
	"net"
	"sync"
)

// errIsolated is deliberately not ECONNREFUSED, from which a controller concludes that the peer's
// process has exited.
var errIsolated = errors.New("the node is isolated by a test control")

// Dialer has the signature of net.Dialer.DialContext.
type Dialer = func(ctx context.Context, network, address string) (net.Conn, error)

// Network is safe for concurrent use.
type Network struct {
	key func(address string) string

	mu       sync.Mutex
	owners   map[string]int32   // by the key of an address
	isolated map[int32]bool     // by node; changed only by SetIsolated
	open     map[*link]struct{} // from the dial until link.Close, even if isolation has cut the link
}

// New returns a network in which no node is isolated. key is ByPort or ByHost.
func New(key func(address string) string) *Network {
	return &Network{key: key, owners: map[string]int32{}, isolated: map[int32]bool{}, open: map[*link]struct{}{}}
}

// Listening records an address of a node.
func (n *Network) Listening(node int32, address string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.owners[n.key(address)] = node
}

// SetIsolated closes and blocks a node's connections to and from other nodes, or allows them again.
func (n *Network) SetIsolated(node int32, isolated bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.isolated[node] = isolated
	for l := range n.open {
		if n.blocksLocked(l) {
			l.Conn.Close()
		}
	}
}

// Isolated reports whether a node is isolated.
func (n *Network) Isolated(node int32) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.isolated[node]
}

// Dialer wraps the dialer that a node uses for other nodes.
func (n *Network) Dialer(from int32, dial Dialer) Dialer {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		n.mu.Lock()
		defer n.mu.Unlock()
		l := &link{Conn: conn, network: n, from: from, to: n.key(address)}
		if n.blocksLocked(l) {
			conn.Close()
			return nil, errIsolated
		}
		n.open[l] = struct{}{}
		return l, nil
	}
}

func (n *Network) blocksLocked(l *link) bool {
	to, known := n.owners[l.to]
	if !known {
		return n.isolated[l.from]
	}
	return l.from != to && (n.isolated[l.from] || n.isolated[to])
}

// ByPort tells nodes apart that share a host, which may have several names.
func ByPort(address string) string {
	_, port, _ := net.SplitHostPort(address) // the address has been bound or dialed
	return port
}

// ByHost tells nodes apart that each have a host.
func ByHost(address string) string {
	host, _, _ := net.SplitHostPort(address) // likewise
	return host
}

type link struct {
	net.Conn
	network *Network
	from    int32
	to      string // the key of the address
}

// NetConn lets package transport reach the socket.
func (l *link) NetConn() net.Conn { return l.Conn }

func (l *link) Close() error {
	l.network.mu.Lock()
	delete(l.network.open, l)
	l.network.mu.Unlock()
	return l.Conn.Close()
}
