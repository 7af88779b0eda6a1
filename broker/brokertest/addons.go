package brokertest

import (
	"context"
	"fmt"

	"sluice/broker/addon"
	"sluice/broker/assembly/broker"
)

// Addons are the add-ons of every cluster, in the order of addon/all. A package whose tests need some names
// them in an init function. The broker's own tests name none, so an edit in an add-on does not rerun them.
var Addons []addon.Definition

// checkAddons refuses a config that has no effect without an add-on, because its test would check nothing.
func checkAddons(c broker.Config) error {
	for name, setting := range map[string]string{
		"sqs": c.SQS, "registry": c.SchemaRegistry, "setup": c.Init, "bucket": c.TieredStorage + c.Drill, "fixture": c.Hooks.FixtureKey,
	} {
		if setting != "" && !addon.Has(Addons, name) {
			return fmt.Errorf("the config needs the add-on %s, which brokertest.Addons lacks: add it, or put the test in addon/all/tests", name)
		}
	}
	return nil
}

func startNode(ctx context.Context, c broker.Config) (*broker.Broker, error) {
	if err := checkAddons(c); err != nil {
		return nil, err
	}
	return broker.Start(ctx, c, Addons...)
}

func startCluster(ctx context.Context, c broker.Config, nodes int) (*broker.Cluster, error) {
	if err := checkAddons(c); err != nil {
		return nil, err
	}
	return broker.StartCluster(ctx, c, nodes, Addons...)
}
