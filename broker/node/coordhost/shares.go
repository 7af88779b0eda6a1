package coordhost

import (
	"go.uber.org/zap"

	"sluice/broker/coordinator"
	"sluice/broker/coordinator/machine"
	"sluice/broker/coordinator/sharestate"
	"sluice/protocol/compress"
	"sluice/protocol/ext/owntopic"
	"sluice/protocol/record"
	"sluice/protocol/uuid"
	"sluice/replication/metadata"
)

// ShareStates is the share coordinator of this node.
type ShareStates struct {
	*coordinator.Runtime[*sharestate.Machine]
	leadership *leadership
}

// NewShareStates returns a share coordinator with no partitions loaded.
func NewShareStates(n Node) *ShareStates {
	settings := n.Settings.Static().Share()
	machineConfig := sharestate.Config{
		UpdatesPerSnapshot:     settings.UpdatesPerSnapshot,
		ColdSnapshotIntervalMs: settings.ColdSnapshotIntervalMs,
		PruneIntervalMs:        settings.PruneIntervalMs,
	}
	exists := func(key sharestate.Key) bool {
		t, ok := n.Image().TopicByID(key.Topic)
		return ok && int(key.Partition) < len(t.Partitions)
	}
	s := &ShareStates{}
	s.Runtime = coordinator.New(coordinator.Options[*sharestate.Machine]{
		Topic:          owntopic.ShareState,
		New:            func(int32) *sharestate.Machine { return sharestate.New(machineConfig, exists) },
		Outside:        s.prune,
		Clock:          n.Clock,
		WriteTimeoutMs: func() int64 { return settings.WriteTimeoutMs },
		LoadBytes:      settings.LoadBufferBytes,
		Batching:       n.batching(owntopic.ShareState, compress.Codec(settings.CompressionCodec)),
		Log:            n.Log,
	})
	s.leadership = &leadership{Node: n, topic: owntopic.ShareState, runtime: s.Runtime}
	return s
}

// prune advances the log start offset. Retention then deletes the segments below it.
func (s *ShareStates) prune(index int32, _ record.LeaderEpoch, request any) {
	offset := request.(sharestate.Prune).Offset
	r, err := s.leadership.Replicas.Get(owntopic.ShareState, index)
	if err == nil && offset > r.LogStartOffset() {
		_, _, err = r.DeleteRecords(offset)
	}
	if err != nil {
		s.leadership.Log.Warn("failed to prune share state; retrying at the next interval", zap.Int32("partition", index), zap.Error(err))
	}
}

// Apply follows leadership changes and removes the state of deleted topics.
func (s *ShareStates) Apply(d *metadata.Delta) {
	s.leadership.apply(d)
	if len(d.TopicsDeleted) == 0 {
		return
	}
	deleted := map[uuid.UUID]bool{}
	for _, t := range d.TopicsDeleted {
		deleted[t.ID] = true
	}
	s.SubmitAll("topics deleted", func(m *sharestate.Machine, _ int64) (machine.Effects, error) {
		return m.TopicsDeleted(deleted), nil
	})
}
