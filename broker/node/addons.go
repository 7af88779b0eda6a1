package node

import (
	"context"
	"crypto/tls"
	"maps"

	"sluice/broker/addon"
	"sluice/broker/backend"
	"sluice/broker/config"
	"sluice/broker/coordinator/group"
	"sluice/broker/node/datadir"
	"sluice/protocol/record"
	"sluice/replication/controller"
	"sluice/replication/replica"
)

// The node's side of package addon.

// Host returns what the node offers to add-ons.
func (n *Node) Host() addon.Host { return host{n} }

type host struct{ *Node }

func (h host) Config() *config.Broker { return h.settings.Broker() }

func (h host) Controller() addon.Controller { return clusterController{h.controller} }

func (h host) Replicas() *replica.Set {
	if !h.Started() || h.role == nil {
		return nil
	}
	return h.replicas
}

func (h host) Environment() addon.Environment {
	o := h.options
	logDirs, metadataDir := datadir.Directories(o.Static, o.Ephemeral)
	return addon.Environment{
		ID: h.nodeID(), Static: o.Static, Version: o.Version, Dev: o.Dev, Ephemeral: o.Ephemeral,
		FS: o.FS, LogDirs: logDirs, MetadataDir: metadataDir, Environ: o.Environ, Dial: o.Dial, Dialer: h.dialer,
		Clock: h.clock, ExpiryClock: h.expiryClock(), Memory: h.memory, Prepared: o.Prepared, Log: o.Log,
	}
}

// Offline returns the environment of a node that is not running in this process, with the credentials
// that its configuration has for other nodes.
func Offline(ctx context.Context, o Options) (addon.Environment, error) {
	n := New(o)
	if err := n.openCredentials(ctx); err != nil {
		return addon.Environment{}, err
	}
	return n.Host().Environment(), nil
}

// openAddons follows the creation of the broker's own components, and precedes its registration.
func (n *Node) openAddons(background context.Context) error {
	b := n.offer(background)
	for _, a := range n.addons {
		var err error
		if a.Open != nil {
			err = a.Open(b)
		}
		if a.Close != nil { // after Open, so that it runs before the connections that Open has made are closed
			n.closers = append(n.closers, a.Close)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (n *Node) offer(background context.Context) *addon.Broker {
	return &addon.Broker{
		ClusterID: n.clusterID, Topic: n.settings.Topic, ReplicaTopic: n.settings.ReplicaTopic,
		AppliedImage: n.appliedImage, CatchUp: n.catchUp, Crashed: hasCrashed(n.dirs),
		InCluster: func() bool { return n.Serving() == nil && n.registration.InSession() },
		Channel:   n.channel, Connect: func(use string) backend.Peers { return n.newBrokers(use) }, Clients: n.localClients,
		Replicas: n.replicas, EnsureTopic: n.topicCreator().Ensure, Partition: n.newPartition,
		AwaitBrokers: n.topicCreator().AwaitBrokers,
		ProducerID:   func() (record.ProducerID, bool) { return n.producerIDs.Take() },
		State:        n.state, StateChanged: n.stateChanged,
		Web: addon.Web{
			Authenticator: n.sasl, Authorizer: n.authorizer, Audit: n.audit, Refusals: n.refusals, MaxConnections: maxEndpointConnections(),
			TLS: func(listener string) *tls.Config { return n.tls.Admin(n.static, listener) },
		},
		Monitor: addon.Monitor{
			Metrics: n.metrics, Activity: &n.activity, Connections: n.clients.server.Snapshot, Telemetry: n.telemetry, Shares: n.shares,
			NewLull:       n.newLull,
			NewCommitFeed: func() addon.CommitFeed { return n.inspected.NewOffsetFeed().Changes },
		},
		Go: func(work func(context.Context)) { n.running.Go(func() { work(background) }) },
	}
}

// beforeLoss returns replica.Options.BeforeLoss.
func (n *Node) beforeLoss() map[string]func() bool {
	all := map[string]func() bool{}
	for _, a := range n.addons {
		maps.Copy(all, a.BeforeLoss)
	}
	return all
}

// schemaValidator returns nil if no add-on knows schemas. Topics with validation then take no records.
func (n *Node) schemaValidator() *backend.SchemaValidator {
	for _, a := range n.addons {
		if a.Schemas != nil {
			return backend.NewSchemaValidator(a.Schemas)
		}
	}
	return nil
}

func (n *Node) rebalanced(r group.Rebalance) {
	for _, a := range n.addons {
		if a.Rebalanced != nil {
			a.Rebalanced(r)
		}
	}
}

// prepareDiscard must precede the opening of the controller, which uses up the operator's consent to
// discard the metadata log.
func (n *Node) prepareDiscard(ctx context.Context, o controller.Options) error {
	consent, err := controller.ReadConsent(o)
	if consent == nil {
		return err
	}
	for _, a := range n.addons {
		if a.BeforeDiscard == nil {
			continue
		}
		if err := a.BeforeDiscard(ctx, *consent); err != nil {
			return err
		}
	}
	return replica.MarkForeign(n.disk, n.dirs)
}
