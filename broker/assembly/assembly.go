// Package assembly puts a node and the add-ons together. It has the only list of the add-ons that run
// in a node, and connects those that need each other.
package assembly

import (
	"context"
	"time"

	"sluice/addon/balancer"
	"sluice/addon/bucket"
	"sluice/addon/bucket/backup"
	"sluice/addon/console"
	"sluice/addon/doctor/findings"
	"sluice/addon/mirror/mirroring"
	"sluice/addon/recovery/nodedisk"
	"sluice/addon/registry"
	"sluice/addon/setup"
	"sluice/addon/setup/initial"
	"sluice/addon/sqs"
	"sluice/broker/addon"
	"sluice/broker/node"
)

// Options are those of a node, and what its add-ons need besides.
type Options struct {
	node.Options
	// Drill and DrillAt have the meaning of bucket.Options, and Setup is the set-up file or nil.
	Drill   bool
	DrillAt time.Time
	Setup   *setup.File
	// KeepObjects is bucket.Options.KeepObjects, for the test controls.
	KeepObjects func() bool
}

// Node is one run of a node, with the add-ons that the embedding API, the admin port and the test
// controls use.
type Node struct {
	*node.Node
	Bucket   *bucket.Addon
	Registry *registry.Addon
	Setup    *initial.Addon

	parts []addon.Parts
}

// New returns a node that has not started.
func New(o Options) *Node {
	n := &Node{Node: node.New(o.Options)}
	host := n.Host()
	n.Registry = registry.NewAddon(host, mirroring.RegistryMirror)
	n.Bucket = bucket.New(host, bucket.Options{
		Drill: o.Drill, DrillAt: o.DrillAt, Schemas: n.Registry.Log, Client: n.backupClient, KeepObjects: o.KeepObjects,
	})
	n.Setup = initial.New(host, o.Setup, n.setupClients)
	// Services stop in reverse order, so that the last batch of an SQS move can still read from the bucket.
	// The set-up file applies to what a drill has restored.
	n.parts = []addon.Parts{
		console.Parts(host, n.Bucket.Tiered),
		n.Bucket.Parts(),
		balancer.Parts(host),
		mirroring.Parts(host, n.mirrorClients, n.Bucket.Retire),
		findings.Parts(host),
		sqs.Parts(host),
		n.Registry.Parts(),
		n.Setup.Parts(),
		nodedisk.Parts(host),
	}
	return n
}

// Start is node.Node.Start, with the add-ons.
func (n *Node) Start(ctx context.Context) error { return n.Node.Start(ctx, n.parts...) }

// Restore rebuilds topics, or the whole cluster, from tiered storage.
func (n *Node) Restore(ctx context.Context, request backup.Request, progress func(string)) (*backup.Report, error) {
	if err := n.Serving(); err != nil {
		return nil, err
	}
	return n.Bucket.Restore(ctx, request, progress)
}

// SQSAddress returns the HOST:PORT of the SQS endpoint, or "" if it is off.
func (n *Node) SQSAddress() string { return n.EndpointAddress(sqs.EndpointKey) }

// SchemaRegistryAddress returns the HOST:PORT of the schema registry, or "" if it is off.
func (n *Node) SchemaRegistryAddress() string { return n.EndpointAddress(registry.EndpointKey) }
