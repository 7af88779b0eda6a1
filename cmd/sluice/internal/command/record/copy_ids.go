package record

import (
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/addon/records/replay"
	"sluice/addon/registry/schemas"
	"sluice/client"
	"sluice/protocol/ext/owntopic"
)

const registryAddressKey = "sluice.schema.registry.address"

var errOtherRegistry = errors.New("it has a schema ID, by which the target's registry could decode it as something else")

// checkKeptIDs stops a copy that would take a schema ID unchanged to a cluster with its own registry.
func (c *copyRun) checkKeptIDs(ctx context.Context, r *kgo.Record) error {
	if c.mapper != nil || c.target == c.source || c.keepSchemaIDs || !schemas.NamesSchema(r) {
		return nil
	}
	if !c.mayKeepIDs && schemas.LikelyNamesSchema(r) {
		if err := c.checkNoOtherRegistry(ctx); err != nil {
			return err
		}
		c.mayKeepIDs = true
	}
	if !c.notedIDs {
		c.notedIDs = true
		warn(c.stderr, "records seem to have schema IDs, which stay as they are: if the target has its own registry, give --target-schema-registry")
	}
	return nil
}

// checkNoOtherRegistry looks for the topic in which a registry keeps its schemas. One that the user may not
// see counts as present.
func (c *copyRun) checkNoOtherRegistry(ctx context.Context) error {
	ctx, cancel := c.source.Bound(ctx)
	defer cancel()
	source, err := kadm.NewClient(c.source.Client).BrokerMetadata(ctx)
	if err != nil {
		return err
	}
	target, targetErr := kadm.NewClient(c.target.Client).BrokerMetadata(ctx)
	topics, err := client.DescribeTopics(ctx, c.target.Client, owntopic.Schemas)
	if err := errors.Join(targetErr, err); err != nil {
		return &replay.TargetError{Err: err}
	}
	missing := func(t kmsg.MetadataResponseTopic) bool { return t.ErrorCode == kerr.UnknownTopicOrPartition.Code }
	// Containers share a cluster ID, so it takes the same brokers too.
	same := source.Cluster == target.Cluster && slices.EqualFunc(source.Brokers, target.Brokers, func(a, b kadm.BrokerDetail) bool {
		return a.Host == b.Host && a.Port == b.Port
	})
	if same || slices.ContainsFunc(topics, missing) && !c.targetServesRegistry(ctx, target.Brokers) {
		return nil
	}
	return errOtherRegistry
}

// targetServesRegistry finds a registry of Sluice's that has no schema yet, and so no topic. Its first
// schemas would take the IDs of the copied records.
func (c *copyRun) targetServesRegistry(ctx context.Context, brokers kadm.BrokerDetails) bool {
	described, _ := kadm.NewClient(c.target.Client).DescribeBrokerConfigs(ctx, brokers.NodeIDs()...) // a copy needs no right to them
	return slices.ContainsFunc(described, func(broker kadm.ResourceConfig) bool {
		return slices.ContainsFunc(broker.Configs, func(c kadm.Config) bool { return c.Key == registryAddressKey && c.MaybeValue() != "" })
	})
}
