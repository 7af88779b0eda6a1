package node

import (
	"context"
	"fmt"
	"net"

	"sluice/broker/addon"
	"sluice/broker/server"
	"sluice/storage/vfs"
)

// An endpoint is an add-on's HTTP API that is on.
type endpoint struct {
	*addon.Endpoint
	listener net.Listener
	server   addon.Server // nil until openEndpoints
}

// maxEndpointConnections bounds the memory and descriptors of one endpoint's idle and polling clients.
func maxEndpointConnections() int { return min(10_000, vfs.FilesOfConnections()/4) }

// bindEndpoints comes early, so that a wrong address fails the start before the logs are recovered.
func (n *Node) bindEndpoints() error {
	for _, a := range n.addons {
		if a.Endpoint == nil || a.Endpoint.Address == "" {
			continue
		}
		listener, err := n.bindEndpoint(a.Endpoint)
		if err != nil {
			return err
		}
		n.endpoints = append(n.endpoints, &endpoint{Endpoint: a.Endpoint, listener: listener})
		n.closers = append(n.closers, func() error {
			_ = listener.Close() // its server has closed it, unless the start failed before there was one
			return nil
		})
		if a.Endpoint.Check == nil {
			continue
		}
		if err := a.Endpoint.Check(); err != nil {
			return err
		}
	}
	return nil
}

func (n *Node) bindEndpoint(e *addon.Endpoint) (net.Listener, error) {
	if !n.static.IsBroker {
		return nil, fmt.Errorf("%s is set on a node without the broker role: set it on the brokers", e.Config)
	}
	listener, err := n.listenAll(e.Address)
	switch {
	case server.IsAddressInUse(err):
		return nil, fmt.Errorf("the %s address %s is in use by another program: stop that one, or choose another address with %s HOST:PORT", e.Name, e.Address, e.Flag)
	case err != nil:
		return nil, fmt.Errorf("the %s endpoint (%s HOST:PORT, %s): %w", e.Name, e.Flag, e.Config, err)
	}
	return listener, nil
}

// openEndpoints creates the servers, and arranges that closing the node ends their requests.
func (n *Node) openEndpoints() error {
	for _, e := range n.endpoints {
		opened, err := e.Open(e.listener)
		if err != nil {
			return err
		}
		e.server = opened
		n.closers = append(n.closers, func() error {
			ended, cancel := context.WithCancel(context.Background())
			cancel()
			_ = opened.Shutdown(ended) // StopServing has drained it, unless the start failed
			return nil
		})
	}
	return nil
}

// EndpointAddress returns the HOST:PORT of the endpoint with an addon.Endpoint.Key, or "" if it is off.
func (n *Node) EndpointAddress(key string) string {
	for _, e := range n.endpoints {
		if e.Key == key {
			return dialable(e.listener.Addr())
		}
	}
	return ""
}

// dialable returns a bound address in the form that a client on this host can dial.
func dialable(bound net.Addr) string {
	address := bound.String()
	if host, port, err := net.SplitHostPort(address); err == nil && net.ParseIP(host).IsUnspecified() {
		return net.JoinHostPort("localhost", port)
	}
	return address
}
