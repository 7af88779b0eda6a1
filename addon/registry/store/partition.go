package store

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/addon/registry/catalog"
	"sluice/broker/config"
	"sluice/broker/coordinator/group"
	"sluice/broker/coordinator/machine"
	"sluice/broker/peer/topiclog"
	"sluice/protocol/ext/owntopic"
	"sluice/protocol/record"
	"sluice/replication/metadata"
)

// confluentGroup is the group in which Confluent's servers elect their writer.
const confluentGroup = "schema-registry"

// Partition is the log of the schemas. It refuses the writes that could issue an ID twice.
type Partition struct {
	topiclog.Partition
	Config func() *config.Broker
}

// Prepare implements topiclog.Log.
func (p Partition) Prepare(ctx context.Context) error {
	if p.ID().IsZero() {
		return p.Partition.Prepare(ctx)
	}
	return p.checkSafe(ctx)
}

// Append implements topiclog.Log.
func (p Partition) Append(ctx context.Context, head topiclog.Head, batch record.Batch) (contended bool, err error) {
	if err := p.checkWhole(ctx, head); err != nil {
		return false, err
	}
	return p.Partition.Append(ctx, head, batch)
}

func (p Partition) overrides() map[string]string {
	return p.Image().Configs(metadata.ConfigResource{Type: metadata.TopicResource, Name: Topic})
}

func (p Partition) checkSafe(ctx context.Context) error {
	// Sluice shields the topic from retention, but a replica may be on Kafka.
	if p.Config().Topic(p.overrides()).CleanupPolicyDelete {
		return catalog.Errorf(catalog.StoreFailed, "Retention could delete schemas from the topic %s. Run: sluice config set topic %[1]s cleanup.policy=compact", Topic)
	}
	if p.confluentRuns(ctx) {
		return catalog.Errorf(catalog.NotPermitted, "Another registry writes to the topic %s: the group %s has members. Stop it, or send changes to it.", Topic, confluentGroup)
	}
	return nil
}

// confluentRuns reports whether a Confluent server uses the topic too. It appends unconditionally, so
// the two could issue the same ID. If the group's coordinator does not say, writing goes ahead.
func (p Partition) confluentRuns(ctx context.Context) bool {
	offsets, exists := p.Image().Topic(group.Topic)
	if !exists {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	coordinator := offsets.Partitions[machine.PartitionFor(confluentGroup, int32(len(offsets.Partitions)))].Leader
	response, err := p.Writes.Request(ctx, coordinator, &kmsg.DescribeGroupsRequest{Version: 5, Groups: []string{confluentGroup}})
	if err != nil {
		return false
	}
	groups := response.(*kmsg.DescribeGroupsResponse).Groups
	return len(groups) == 1 && groups[0].ProtocolType == "sr" && len(groups[0].Members) > 0
}

// checkWhole refuses to continue a log that has lost its beginning, and with it maybe the highest ID.
// Compaction does not move the log start offset.
func (p Partition) checkWhole(ctx context.Context, head topiclog.Head) error {
	if head.End == 0 || !owntopic.Protected(Topic, p.overrides()) {
		return nil
	}
	start, err := p.Start(ctx, head)
	if err != nil || start == 0 {
		return err
	}
	return topiclog.Refusal{Reason: catalog.Errorf(catalog.StoreFailed, "The topic %s has lost its records before offset %d, so a new schema could get "+
		"the ID of a lost one. To accept that, set its config %s=false.", Topic, start, owntopic.ProtectionKey)}
}
