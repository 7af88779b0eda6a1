// Package standin has the options of a start that only this module's commands and tests use, such as a
// replacement for the disk. They travel in the context of broker.Start and of the recovery functions, so
// that the embedding API has no name for them.
package standin

import (
	"context"

	"sluice/broker/assembly"
	"sluice/broker/assembly/fixture"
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
	Clients    *fixture.Clients // counts the nodes' connections
	// Started is called before a successful start returns. latest returns the last run of each node, in order of id.
	Started func(latest func() []*assembly.Node)
}

type hooksKey struct{}

// With returns a context that carries hooks.
func With(ctx context.Context, h Hooks) context.Context {
	return context.WithValue(ctx, hooksKey{}, h)
}

// From returns the hooks of a context, which are zero if it has none.
func From(ctx context.Context) Hooks {
	h, _ := ctx.Value(hooksKey{}).(Hooks)
	return h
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
