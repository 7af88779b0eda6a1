package coordhost

import (
	"sluice/broker/coordinator"
	"sluice/broker/coordinator/group"
	"sluice/broker/coordinator/machine"
	"sluice/replication/metadata"
)

// Groups is the group coordinator of this node.
type Groups struct {
	*coordinator.Runtime[*group.Machine]
	leadership *leadership
}

// NewGroups returns a group coordinator with no partitions loaded.
func NewGroups(n Node) *Groups {
	machineConfig := func() *group.Config {
		b := n.Settings.Broker()
		return &group.Config{
			InitialRebalanceDelayMs: int32(b.GroupInitialRebalanceDelayMs),
			MaxSize:                 b.GroupMaxSize,
			OffsetMetadataMaxSize:   b.OffsetMetadataMaxBytes,
			OffsetsRetentionMs:      b.OffsetsRetentionMinutes * 60_000,
			OffsetsRetentionCheckMs: b.OffsetsRetentionCheckIntervalMs,
			MaxBatchBytes:           n.Settings.Topic(group.Topic).MaxMessageBytes,
		}
	}
	runtime := coordinator.New(coordinator.Options[*group.Machine]{
		Topic:          group.Topic,
		New:            func(int32) *group.Machine { return group.New(machineConfig) },
		NowMs:          n.Clock.NowMs,
		WriteTimeoutMs: func() int64 { return n.Settings.Broker().OffsetsCommitTimeoutMs },
		LoadBytes:      n.Settings.Static().OffsetsLoadBufferSize,
		Log:            n.Log,
	})
	return &Groups{Runtime: runtime, leadership: &leadership{Node: n, topic: group.Topic, runtime: runtime}}
}

// Apply follows leadership changes and removes the offsets of deleted topics.
func (g *Groups) Apply(d *metadata.Delta) {
	g.leadership.apply(d)
	var deleted []group.DeletedTopic
	for _, t := range d.TopicsDeleted {
		if t.Name != group.Topic {
			deleted = append(deleted, group.DeletedTopic{Name: t.Name, ID: t.ID})
		}
	}
	if len(deleted) > 0 {
		g.SubmitAll("topics deleted", func(m *group.Machine, nowMs int64) (machine.Effects, error) {
			return m.TopicsDeleted(nowMs, deleted), nil
		})
	}
}
