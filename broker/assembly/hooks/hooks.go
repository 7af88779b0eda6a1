// Package hooks has the options of a start that only this module's commands and tests use, such as a
// replacement for the disk.
package hooks

import (
	"sluice/broker/assembly"
	"sluice/broker/node"
	"sluice/broker/security/ssl"
	"sluice/internal/clock"
	"sluice/storage/vfs"
)

// Hooks apply to every node that a call starts or opens. A zero field changes nothing.
type Hooks struct {
	Disk  vfs.FS                      // replaces the system's file system
	Clock clock.Clock                 // replaces the system clock
	Route func(ssl.Dialer) ssl.Dialer // wraps the dialer for other nodes; it needs broker.Config.Network
	// FixtureKey makes the admin ports serve a test fixture's calls, below /KEY.
	FixtureKey string
	Clients    *Clients // counts the nodes' connections
	// Started is called before a successful start returns. latest returns the last run of each node, in order of id.
	Started func(latest func() []*assembly.Node)
}

// Apply puts the replacements into a node's options.
func (h Hooks) Apply(o *node.Options) {
	if h.Disk != nil {
		o.FS = h.Disk
	}
	if h.Clock != nil {
		o.Clock = h.Clock
	}
	if h.Route != nil {
		o.Dial = h.Route(o.Dial)
	}
	if h.Clients != nil {
		h.Clients.Watch(o)
	}
}
