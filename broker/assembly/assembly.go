// Package assembly puts a node and a list of add-ons together. It names no add-on, so that the broker
// builds and is tested without them. addon/all has the list of the product.
package assembly

import (
	"context"

	"sluice/broker/addon"
	"sluice/broker/backend"
	"sluice/broker/node"
)

// Options are those of a node, and what its add-ons need besides.
type Options struct {
	node.Options
	// Addons is a result of addon.Load with Launch.
	Addons []addon.Definition
	Launch addon.Launch
	// HasSnapshots is that of addon.Node. It is nil while the test controls are off.
	HasSnapshots func() bool
}

// Node is one run of a node with its add-ons. It implements addon.Node.
type Node struct {
	*node.Node
	options Options
	// New sets these.
	parts  []addon.Parts
	offers []any
}

// New returns a node that has not started.
func New(o Options) *Node {
	n := &Node{Node: node.New(o.Options), options: o}
	for _, d := range o.Addons {
		if d.Parts != nil {
			parts := d.Parts(n)
			n.parts = append(n.parts, parts)
			n.offers = append(n.offers, parts.Offer)
		}
	}
	return n
}

// Start is node.Node.Start, with the add-ons.
func (n *Node) Start(ctx context.Context) error { return n.Node.Start(ctx, n.parts...) }

// Launch implements addon.Node.
func (n *Node) Launch() addon.Launch { return n.options.Launch }

// Offers implements addon.Node.
func (n *Node) Offers() []any { return n.offers }

// HasSnapshots implements addon.Node.
func (n *Node) HasSnapshots() bool { return n.options.HasSnapshots != nil && n.options.HasSnapshots() }

// ToController implements addon.Node.
func (n *Node) ToController() backend.Channel { return n.Channel() }

// ForAddons converts a list of nodes.
func ForAddons(nodes []*Node) []addon.Node {
	converted := make([]addon.Node, len(nodes))
	for i, n := range nodes {
		converted[i] = n
	}
	return converted
}
