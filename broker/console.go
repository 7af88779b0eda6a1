package broker

import (
	"cmp"
	"slices"

	"sluice/broker/internal/console"
	"sluice/broker/internal/web/route"
)

func (b *Broker) stopActivity() error {
	b.activity.Stop()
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

func (b *Broker) consoleRoutes() []route.Route {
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
		ID: best.NodeID(), Image: best.controller.Image(), Brokers: best.localClients, ClockOffsetMs: b.controls.Clock().OffsetMs,
	}, nil
}

// consoleReport returns nil if the console is off, so that the broker serves no other node's either.
func (b *Broker) consoleReport() func(query []byte) ([]byte, error) {
	if b.newConsole().Level == console.Off {
		return nil
	}
	return console.Reporter{
		Image: b.controller.Image, Replicas: b.replicas, Activity: &b.activity, Connections: b.clients.server.Snapshot,
	}.Report
}
