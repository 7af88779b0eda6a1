package manage

import (
	"cmp"
	"context"
	"errors"
	"maps"

	"sluice/addon/all"
	"sluice/addon/console/demo"
	"sluice/broker/assembly/broker"
	"sluice/broker/security/ssl"
)

// Demo is the cluster of `sluice demo`: three in-memory nodes with sample traffic, whose console
// offers a guided tour.
type Demo struct {
	*broker.Cluster
	clients *demo.Demo
}

// StartDemo is StartCluster for a Demo. It implies c.Dev, c.Ephemeral and a schema registry, by
// default on free ports.
func StartDemo(ctx context.Context, c broker.Config) (*Demo, error) {
	overrides := demo.BrokerConfigs()
	maps.Copy(overrides, c.Overrides)
	c.Dev, c.Ephemeral, c.Overrides = true, true, overrides
	if c.Overrides["sluice.schema.registry.address"] == "" {
		c.SchemaRegistry = cmp.Or(c.SchemaRegistry, "localhost:0")
	}
	clients := demo.New()
	cluster, err := broker.StartCluster(ctx, c, 3, append(all.Addons(), clients.Definition())...)
	if err != nil {
		return nil, err
	}
	var dial ssl.Dialer
	if c.Network != nil {
		dial = c.Network.DialContext
	}
	d := &Demo{cluster, clients}
	if err := d.clients.Start(ctx, cluster.Addresses(), cluster.Nodes()[0].SchemaRegistryURL(), dial); err != nil {
		return nil, errors.Join(err, d.Stop(ctx))
	}
	return d, nil
}

// Stop ends the traffic and shuts down the nodes.
func (d *Demo) Stop(ctx context.Context) error {
	d.clients.Stop()
	return d.Cluster.Stop(ctx)
}
