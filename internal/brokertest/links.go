package brokertest

import (
	"context"
	"errors"
	"net"
	"sync"

	"sluice/broker/ssl"
)

// SetIsolated cuts a node off from the other nodes and from Kafka clients, or connects it again. Unlike
// the test control, the isolation outlasts the node, and applies while it starts.
func (s *Separate) SetIsolated(id int32, isolated bool) { s.links.setIsolated(hostOf(id), isolated) }

// Isolated reports whether a node is cut off.
func (s *Separate) Isolated(id int32) bool { return s.links.isIsolated(hostOf(id)) }

// clientHost is the host of all clients. It is never isolated.
const clientHost = "client"

// errIsolated is not ECONNREFUSED, from which a controller concludes that the peer's process has exited.
var errIsolated = errors.New("the test has isolated the node")

// links are the connections between the hosts of a Separate cluster.
type links struct {
	mu       sync.Mutex
	isolated map[string]bool    // by host
	open     map[*link]struct{} // from the dial until link.Close, even if an isolation has cut the link
}

func newLinks() *links { return &links{isolated: map[string]bool{}, open: map[*link]struct{}{}} }

func (l *links) setIsolated(host string, isolated bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.isolated[host] = isolated
	for open := range l.open {
		if l.blocksLocked(open) {
			open.Conn.Close()
		}
	}
}

func (l *links) isIsolated(host string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.isolated[host]
}

func (l *links) dialer(from string, dial ssl.Dialer) ssl.Dialer {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		to, _, _ := net.SplitHostPort(address) // it has been dialed
		opened := &link{Conn: conn, links: l, from: from, to: to}
		l.mu.Lock()
		defer l.mu.Unlock()
		if l.blocksLocked(opened) {
			conn.Close()
			return nil, errIsolated
		}
		l.open[opened] = struct{}{}
		return opened, nil
	}
}

func (l *links) blocksLocked(open *link) bool {
	return open.from != open.to && (l.isolated[open.from] || l.isolated[open.to])
}

type link struct {
	net.Conn
	links    *links
	from, to string
}

func (l *link) Close() error {
	l.links.mu.Lock()
	delete(l.links.open, l)
	l.links.mu.Unlock()
	return l.Conn.Close()
}
