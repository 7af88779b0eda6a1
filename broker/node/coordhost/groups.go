package coordhost

import (
	"sync"
	"sync/atomic"

	"go.uber.org/zap"

	"sluice/broker/coordinator"
	"sluice/broker/coordinator/group"
	"sluice/broker/coordinator/machine"
	"sluice/internal/memory"
	"sluice/internal/wake"
	"sluice/protocol/compress"
	"sluice/replication/metadata"
)

// Groups is the group coordinator of this node.
type Groups struct {
	*coordinator.Runtime[*group.Machine]
	leadership *leadership
	log        *zap.Logger
	rebalanced func(group.Rebalance)
	topics     atomic.Pointer[group.Topics] // set before the first partition is loaded

	crowded    atomic.Bool // a new group has found the memory nearly full
	roomWanted wake.Signal // follows crowded
	stuck      atomic.Bool // the last step has found no group that could make room

	regexJobs  sync.WaitGroup
	regexTurns chan struct{} // holds a token for each job that is matching
	closed     atomic.Bool   // set at shutdown, never cleared; makes the regex jobs give up

	mu         sync.Mutex       // guards rebalances
	rebalances map[string]int64 // by group type
}

// NewGroups returns a group coordinator with no partitions loaded.
// It calls rebalanced, which must not block, at the start of each rebalance.
func NewGroups(n Node, rebalanced func(group.Rebalance)) *Groups {
	batching := n.batching(group.Topic, compress.Codec(n.Settings.Static().OffsetsTopicCompressionCodec))
	machineConfig := func() *group.Config {
		b := n.Settings.Broker()
		return &group.Config{
			InitialRebalanceDelayMs: int32(b.GroupInitialRebalanceDelayMs),
			MaxSize:                 b.GroupMaxSize,
			OffsetMetadataMaxSize:   b.OffsetMetadataMaxBytes,
			OffsetsRetentionMs:      b.OffsetsRetentionMinutes * 60_000,
			OffsetsRetentionCheckMs: b.OffsetsRetentionCheckIntervalMs,
			KeepsIdleOffsets:        b.KeepsIdleOffsets(),
			MaxBatchBytes:           batching().MaxOperationBytes,
		}
	}
	if names, unknown := n.Settings.Static().ConsumerAssignors(); len(unknown) > 0 {
		n.Log.Warn("ignoring entries of group.consumer.assignors: Java classes cannot be loaded",
			zap.Strings("ignored", unknown), zap.Strings("effective", names))
	}
	g := &Groups{log: n.Log, rebalanced: rebalanced, regexTurns: make(chan struct{}, maxRegexJobs), rebalances: map[string]int64{}}
	g.roomWanted = wake.NewSignal()
	env := group.Environment{
		Topics:           g.topics.Load,
		Admit:            g.admission(n),
		HasRoomForMember: n.roomForMember(),
		RejoinLostGroups: n.Dev,
		LostEpochEnd:     n.LostEpochEnd,
		Streams: func(id string) group.StreamsConfig {
			overrides := n.Image().Configs(metadata.ConfigResource{Type: metadata.GroupResource, Name: id})
			return group.StreamsConfig(n.Settings.Broker().StreamsGroup(overrides))
		},
		Consumer: func(id string) group.ConsumerConfig {
			overrides := n.Image().Configs(metadata.ConfigResource{Type: metadata.GroupResource, Name: id})
			return group.ConsumerConfig(n.Settings.Broker().ConsumerGroup(overrides))
		},
		Share: func(id string) group.ShareConfig {
			overrides := n.Image().Configs(metadata.ConfigResource{Type: metadata.GroupResource, Name: id})
			return group.ShareConfig(n.Settings.Broker().ShareGroup(overrides))
		},
		DeadLetterTopic: func(id string) string {
			overrides := n.Image().Configs(metadata.ConfigResource{Type: metadata.GroupResource, Name: id})
			return n.Settings.Broker().ShareDelivery(overrides).DeadLetterTopic
		},
	}
	g.Runtime = coordinator.New(coordinator.Options[*group.Machine]{
		Topic:          group.Topic,
		New:            func(int32) *group.Machine { return group.NewWithEnvironment(machineConfig, env) },
		Clock:          n.Clock,
		Outside:        g.outside,
		WriteTimeoutMs: func() int64 { return n.Settings.Broker().OffsetsCommitTimeoutMs },
		LoadBytes:      n.Settings.Static().OffsetsLoadBufferSize,
		Batching:       batching,
		Charges: []coordinator.Charge[*group.Machine]{
			{Pool: n.Memory.Pool(memory.Groups), Bytes: storedBytes[*group.Machine]},
			{Pool: n.Memory.Pool(memory.GroupMembers), Bytes: (*group.Machine).MemberBytes},
		},
		Log: n.Log,
	})
	g.leadership = &leadership{Node: n, topic: group.Topic, runtime: g.Runtime}
	return g
}

// Apply follows topic and leadership changes and removes the offsets of deleted topics.
func (g *Groups) Apply(d *metadata.Delta) {
	if changesLayouts(d) || len(d.ACLsChanged) > 0 { // ACLs limit what a regex matches
		g.topics.Store(topicsOf(d.Next))
	}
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

// Close unloads every partition and stops the regex jobs.
func (g *Groups) Close() {
	g.closed.Store(true)
	g.Runtime.Close()
	g.regexJobs.Wait()
}
