package group

import (
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/coordinator/machine"
	"sluice/internal/assert"
	"sluice/protocol/logrecord"
)

// Replay applies one record.
func (m *Machine) Replay(offset int64, p machine.Producer, r machine.Record) {
	switch r := r.(type) {
	case *offsetRecord:
		m.replayOffset(offset, p, r)
	case *groupMetadataRecord:
		m.removeGroup(r.group)
		if r.value != nil {
			m.putGroup(r.group, loadedGroup(r.group, r.value))
		}
	case *stateRecord:
		switch {
		case r.key.IsShare():
			replayState(m, r, newShareGroup, logrecord.KeyShareGroupEpoch)
		case r.key.IsStreams():
			replayState(m, r, newStreamsGroup, logrecord.KeyStreamsGroupEpoch)
		default:
			replayState(m, r, newConsumerGroup, logrecord.KeyConsumerGroupEpoch)
		}
	default:
		assert.That(false, "replay of a %T", r)
	}
}

func (m *Machine) replayOffset(offset int64, p machine.Producer, r *offsetRecord) {
	if r.offset == nil {
		m.offsets.remove(r.group, r.topic, r.partition)
		return
	}
	if m.groups[r.group] == nil {
		// A group without members has no state timestamp. Use the commit's, which is deterministic.
		m.putGroup(r.group, newClassicGroup(r.group, r.offset.committedAtMs))
	}
	c := *r.offset
	c.recordOffset = offset
	c.byMember = hasMembers(m.groups[r.group])
	if p.ID < 0 {
		m.offsets.put(r.group, r.topic, r.partition, c)
		return
	}
	m.offsets.putPending(p.ID, r.group, r.topic, r.partition, new(c))
}

// ReplayEndTxn commits or discards a producer's pending offsets.
func (m *Machine) ReplayEndTxn(p machine.Producer, commit bool) {
	m.offsets.endTransaction(p.ID, commit)
}

// loadedGroup rebuilds a Stable or Empty group from its record.
func loadedGroup(id string, v *kmsg.GroupMetadataValue) *classicGroup {
	g := newClassicGroup(id, v.CurrentStateTimestamp)
	g.generation = v.Generation
	g.protocolType = v.ProtocolType
	g.protocol = v.Protocol
	for _, l := range v.Members {
		rebalanceTimeoutMs := l.RebalanceTimeoutMillis
		if rebalanceTimeoutMs == -1 {
			rebalanceTimeoutMs = l.SessionTimeoutMillis // version 0 has no rebalance timeout
		}
		assignment := l.Assignment
		if assignment == nil {
			assignment = []byte{}
		}
		g.add(&member{
			id:                 l.MemberID,
			instanceID:         l.InstanceID,
			clientID:           l.ClientID,
			clientHost:         l.ClientHost,
			rebalanceTimeoutMs: rebalanceTimeoutMs,
			sessionTimeoutMs:   l.SessionTimeoutMillis,
			protocols:          []protocol{{name: *v.Protocol, metadata: l.Subscription}},
			assignment:         assignment,
		}, v.ProtocolType)
	}
	if len(g.members) > 0 {
		g.state = stateStable
	}
	if v.Leader != nil && g.byID[*v.Leader] != nil {
		g.leader = *v.Leader
	}
	g.computeSubscribed()
	return g
}

func sortedKeys[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }

// replayState applies a record of a non-classic group; the tombstone of epochType deletes the group.
// After compaction any record may be a group's first, may follow offsets that have created a classic
// group, or may be the tombstone of a value that is gone.
func replayState[G interface {
	group
	recordedGroup
}](m *Machine, r *stateRecord, create func(id string) G, epochType int16) {
	id := r.key.Group
	g, exists := m.groups[id].(G)
	switch {
	case !exists && r.value == nil:
		return
	case !exists:
		m.removeGroup(id)
		g = create(id)
		m.putGroup(id, g)
	case r.key.Type == epochType && r.value == nil:
		m.removeGroup(id)
		return
	}
	swapCounted(g, r.key, r.value)
}
