// Package broker is the embedding API without the add-ons: its starts take them as a list. Programs
// import sluice/broker, which passes them all, and has an alias of each type. The broker's own tests
// import this package, and so link no add-on.
//
// The methods of Broker and Cluster are safe for concurrent use.
package broker

import (
	"cmp"
	"context"

	"go.uber.org/zap"

	"sluice/broker/addon"
	"sluice/broker/assembly"
	"sluice/broker/assembly/adminport"
	"sluice/broker/assembly/host"
	"sluice/broker/assembly/testctl"
)

// Broker is a handle on one node: a broker, a controller, or both (process.roles). It stays valid
// when Controls restarts the node.
type Broker struct {
	host     *host.Host
	slot     *host.Slot
	controls *Controls
	log      *zap.Logger
}

// Start is the Start of sluice/broker, with only the given add-ons.
func Start(ctx context.Context, c Config, addons ...addon.Definition) (*Broker, error) {
	c.Log = cmp.Or(c.Log, zap.NewNop())
	nodes, err := startAll(ctx, c.Log, addons, c)
	if err != nil {
		return nil, err
	}
	nodes[0].tellOfStoredCluster()
	return nodes[0], nil
}

// startAll runs the nodes of one cluster. log is for the events that concern them all.
func startAll(ctx context.Context, log *zap.Logger, addons []addon.Definition, configs ...Config) ([]*Broker, error) {
	specs, err := specsOf(log, addons, configs)
	if err != nil {
		return nil, err
	}
	h := host.New(specs)
	impl, err := testctl.Attach(h, log)
	if err != nil {
		return nil, err
	}
	controls := &Controls{impl}
	nodes := make([]*Broker, len(configs))
	for i, slot := range h.Slots() {
		c := configs[i]
		nodes[i] = &Broker{host: h, slot: slot, controls: controls, log: log}
		slot.SetAdmin(adminport.New(slot, impl, adminport.Options{Address: c.Admin, Fallback: c.AdminFallback}))
	}
	if err := h.Start(ctx); err != nil {
		return nil, err
	}
	if started := configs[0].Hooks.Started; started != nil {
		started(h.Nodes)
	}
	return nodes, nil
}

// specsOf checks the nodes' configurations, and loads the add-ons.
func specsOf(log *zap.Logger, addons []addon.Definition, configs []Config) (specs []host.Spec, err error) {
	first := configs[0]
	var prepared chan struct{}
	if first.Init != "" || first.Drill != "" || len(configs) > 1 {
		prepared = make(chan struct{})
	}
	for _, c := range configs {
		o, err := c.NodeOptions()
		if err != nil {
			return nil, err
		}
		o.Prepared = prepared
		specs = append(specs, host.Spec{Prebound: c.bound, Options: assembly.Options{Options: o}})
	}
	launch := addon.Launch{
		Init: first.Init, Drill: first.Drill != "", DrillAt: first.DrillAt, FixtureKey: first.Hooks.FixtureKey,
		Static: specs[0].Static, Environ: first.Environment, Log: log,
	}
	addons, err = addon.Load(addons, launch)
	if err != nil {
		return nil, err
	}
	for i := range specs {
		specs[i].Addons, specs[i].Launch = addons, launch
	}
	return specs, nil
}

// Stop shuts the node down: it hands over leadership, completes in-flight requests, flushes and
// closes the logs, and marks the shutdown as clean. If ctx ends first, Stop aborts in-flight
// requests and still performs the other steps.
func (b *Broker) Stop(ctx context.Context) error { return b.host.Retire(ctx, b.slot) }

// Ready returns nil if a produce request would succeed. Otherwise it returns the reason: the node
// is starting, stopping or fenced, or a log directory is offline or full.
func (b *Broker) Ready() error { return b.slot.Node().Ready() }

// Failed is closed on a fatal error, such as the loss of the metadata log or the last log
// directory.
func (b *Broker) Failed() <-chan struct{} { return b.slot.Options().Failure.Happened() }

// Err returns the fatal error, or nil if there is none.
func (b *Broker) Err() error { return b.slot.Options().Failure.Err() }

// ClusterID is the cluster's id.
func (b *Broker) ClusterID() string { return b.slot.Node().ClusterID() }

// NodeID is this node's id in the cluster.
func (b *Broker) NodeID() int32 { return b.slot.ID() }

// Address returns the HOST:PORT of the first client listener, or "" on a controller-only node.
func (b *Broker) Address() string { return b.slot.Node().Address() }

// ControllerAddress returns the HOST:PORT of the first controller listener, or "" if there is none.
func (b *Broker) ControllerAddress() string { return b.slot.Node().ControllerAddress() }

// AdminAddress returns the HOST:PORT of the admin HTTP server, or "" if it is off.
func (b *Broker) AdminAddress() string { return b.slot.AdminAddress() }

// Controls returns the test controls. The nodes of a Cluster share them.
func (b *Broker) Controls() *Controls { return b.controls }

// ErrResetRefused is returned by Reset and Clear outside the dev profile.
var ErrResetRefused = testctl.ErrResetRefused

// Reset empties the cluster without a restart. It deletes all topics (and with them groups,
// transactions and producer state), dynamic configs, ACLs, credentials and quotas, and returns when
// they are gone. Node ids, the cluster id and features stay. Clients stay connected; requests in
// flight fail as they do when a topic is deleted. Reset also removes injected faults, and heals and
// starts the nodes that Controls has isolated, slowed or stopped. It then applies Config.Init again.
//
// Reset requires Config.Dev. The admin port's access rule does not apply: the caller owns the broker.
func (b *Broker) Reset(ctx context.Context) error { return b.controls.impl.Reset(ctx, b.slot) }

// Clear is the reset that running clients survive. It removes the records of all topics and queues,
// and keeps topics, groups, producer state, schemas, configs, ACLs and users. A running consumer skips
// the removed records and gets each later one once. Offsets do not start again at 0, and an open
// transaction loses its earlier records but can go on. Like Reset, Clear undoes the test controls'
// faults and applies Config.Init again, with its records.
//
// Clear requires Config.Dev, and all nodes of the cluster in this process.
func (b *Broker) Clear(ctx context.Context) error { return b.controls.impl.Clear(ctx, b.slot) }
