package broker

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"slices"
	"strconv"

	"sluice/broker/internal/console"
	"sluice/broker/internal/console/activity"
	"sluice/broker/internal/console/relay"
	"sluice/broker/internal/httpapi"
	"sluice/replication/metadata"
)

// consoleState is what a node holds while a console is open. Both parts free themselves afterwards.
type consoleState struct {
	activity activity.Monitor
	peers    relay.Pool
}

func (s *consoleState) close() error {
	s.activity.Stop()
	s.peers.Close()
	return nil
}

func (b *Broker) newConsole() console.Console {
	level := console.Metadata
	if b.config.Dev {
		level = console.Write
	}
	return console.Console{
		Level: cmp.Or(console.Level(b.static.ConsoleAccess), level), Version: b.config.Version,
		Node: b.consoleNode, Controls: b.controlsEnabled() == nil, Tour: b.config.demo != nil,
	}
}

func (b *Broker) consoleRoutes() []httpapi.Route {
	if b.config.demo == nil {
		return b.newConsole().Routes()
	}
	return slices.Concat(b.newConsole().Routes(), b.config.demo.Routes())
}

// consoleNode picks the node of this process with the newest metadata, since others may be isolated.
func (b *Broker) consoleNode() (console.Node, error) {
	best, err := b.servingNode()
	if err != nil {
		return console.Node{}, err
	}
	for _, node := range b.localNodes() {
		if node.serving() == nil && node.controller.Image().Offset() > best.controller.Image().Offset() {
			best = node
		}
	}
	return console.Node{
		ID: best.NodeID(), Image: best.controller.Image(), Link: best.consoleLink, ClockOffsetMs: b.controls.Clock().OffsetMs,
	}, nil
}

// consoleLink reaches a broker in this process directly, and others on the inter-broker listener.
func (b *Broker) consoleLink(ctx context.Context, id int32) (relay.Link, error) {
	for _, node := range b.localNodes() {
		if node.NodeID() == id && node.serving() == nil && node.role != nil {
			return node.clients.handlers.Relay, nil
		}
	}
	registered, ok := b.controller.Image().Broker(metadata.BrokerID(id))
	if !ok {
		return nil, fmt.Errorf("broker %d is not registered", id)
	}
	listener := b.static.ConsoleListenerName()
	endpoint, ok := registered.Endpoints[listener]
	switch {
	case !ok:
		return nil, fmt.Errorf("broker %d has no listener %s: check this node's inter.broker.listener.name", id, listener)
	case b.role == nil && endpoint.SecurityProtocol != 0:
		return nil, fmt.Errorf("a controller has no credentials for listener %s: open the console of a broker", listener)
	}
	dial := b.dialer(listener)
	if dial == nil {
		dial = new(net.Dialer).DialContext
	}
	return b.console.peers.Link(ctx, id, func(ctx context.Context) (net.Conn, error) {
		return dial(ctx, "tcp", net.JoinHostPort(endpoint.Host, strconv.Itoa(int(endpoint.Port))))
	})
}

// consoleReport returns nil if the console is off, so that the broker serves no other node's either.
func (b *Broker) consoleReport() func(query []byte) ([]byte, error) {
	if b.newConsole().Level == console.Off {
		return nil
	}
	return console.Reporter{
		Image: b.controller.Image, Replicas: b.replicas, Activity: &b.console.activity, Connections: b.clients.server.Snapshot,
	}.Report
}
