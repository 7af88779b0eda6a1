package node

import (
	"context"
	"fmt"
	"net"

	"sluice/broker/server"
	"sluice/storage/vfs"
)

// An endpoint is an optional HTTP API of a broker, as its errors name it.
type endpoint struct{ name, flag, config string }

// maxEndpointConnections bounds the memory and descriptors of one endpoint's idle and polling clients.
func maxEndpointConnections() int { return min(10_000, vfs.FilesOfConnections()/4) }

// bindEndpoint binds an endpoint's address, or returns nil if it has none. Binding comes early, so that
// a wrong address fails the start before the logs are recovered.
func (n *Node) bindEndpoint(e endpoint, address string) (net.Listener, error) {
	if address == "" {
		return nil, nil
	}
	if !n.static.IsBroker {
		return nil, fmt.Errorf("%s is set on a node without the broker role: set it on the brokers", e.config)
	}
	listener, err := n.listenAll(address)
	switch {
	case server.IsAddressInUse(err):
		return nil, fmt.Errorf("the %s address %s is in use by another program: stop that one, or choose another address with %s HOST:PORT", e.name, address, e.flag)
	case err != nil:
		return nil, fmt.Errorf("the %s endpoint (%s HOST:PORT, %s): %w", e.name, e.flag, e.config, err)
	}
	n.closers = append(n.closers, func() error {
		_ = listener.Close() // its server has closed it, unless the start failed before there was one
		return nil
	})
	return listener, nil
}

// closeEndpoint arranges that closing the node ends an endpoint's requests.
func (n *Node) closeEndpoint(s interface{ Shutdown(context.Context) error }) {
	n.closers = append(n.closers, func() error {
		ended, cancel := context.WithCancel(context.Background())
		cancel()
		_ = s.Shutdown(ended) // StopServing has drained it, unless the start failed
		return nil
	})
}

// dialable returns a bound address in the form that a client on this host can dial.
func dialable(bound net.Addr) string {
	address := bound.String()
	if host, port, err := net.SplitHostPort(address); err == nil && net.ParseIP(host).IsUnspecified() {
		return net.JoinHostPort("localhost", port)
	}
	return address
}
