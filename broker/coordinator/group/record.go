package group

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/coordinator/machine"
	"sluice/protocol/logrecord"
	"sluice/protocol/record"
)

// recordOverhead is an upper bound for a record's lengths, deltas and attributes.
const recordOverhead = 32

// An offsetRecord holds one committed offset. A nil offset is a tombstone.
type offsetRecord struct {
	group, topic string
	partition    int32
	offset       *committedOffset
}

func (r *offsetRecord) AppendKey(dst []byte) []byte {
	return logrecord.AppendOffsetCommitKey(dst, r.group, r.topic, r.partition)
}

func (r *offsetRecord) AppendValue(dst []byte) ([]byte, bool) {
	if r.offset == nil {
		return dst, true
	}
	return logrecord.AppendOffsetCommitValue(dst, kmsg.OffsetCommitValue{
		Offset:          r.offset.offset,
		LeaderEpoch:     r.offset.leaderEpoch,
		Metadata:        r.offset.metadata,
		CommitTimestamp: r.offset.committedAtMs,
		ExpireTimestamp: r.offset.expiresAtMs,
		TopicID:         r.offset.topicID,
		UnknownTags:     r.offset.skipped.tags(),
	}), false
}

// A groupMetadataRecord holds a classic group. A nil value is a tombstone.
type groupMetadataRecord struct {
	group string
	value *kmsg.GroupMetadataValue
}

func (r *groupMetadataRecord) AppendKey(dst []byte) []byte {
	return logrecord.AppendGroupMetadataKey(dst, r.group)
}

func (r *groupMetadataRecord) AppendValue(dst []byte) ([]byte, bool) {
	if r.value == nil {
		return dst, true
	}
	return logrecord.AppendGroupMetadataValue(dst, *r.value), false
}

// groupRecord snapshots a group. A non-nil assignment overrides the members' current one.
func groupRecord(g *classicGroup, assignment map[string][]byte) *groupMetadataRecord {
	v := kmsg.NewGroupMetadataValue()
	v.ProtocolType = g.protocolType
	v.Generation = g.generation
	v.Protocol = g.protocol
	if g.leader != "" {
		leader := g.leader
		v.Leader = &leader
	}
	v.CurrentStateTimestamp = g.stateSinceMs
	v.Members = make([]kmsg.GroupMetadataValueMember, len(g.members))
	for i, m := range g.members {
		assigned := m.assignment
		if assignment != nil {
			assigned = assignment[m.id]
		}
		v.Members[i] = kmsg.GroupMetadataValueMember{
			MemberID:               m.id,
			InstanceID:             m.instanceID,
			ClientID:               m.clientID,
			ClientHost:             m.clientHost,
			RebalanceTimeoutMillis: m.rebalanceTimeoutMs,
			SessionTimeoutMillis:   m.sessionTimeoutMs,
			Subscription:           m.metadata(*g.protocol),
			Assignment:             assigned,
		}
	}
	return &groupMetadataRecord{group: g.id, value: &v}
}

// emptyGroupRecord returns the record of a new group.
func emptyGroupRecord(g *classicGroup) *groupMetadataRecord {
	v := kmsg.NewGroupMetadataValue()
	v.CurrentStateTimestamp = g.stateSinceMs
	return &groupMetadataRecord{group: g.id, value: &v}
}

// fits reports whether the records can be appended in one batch.
func (o *op) fits(records ...machine.Record) bool {
	size := record.HeaderBytes
	for _, r := range records {
		encoded, _ := r.AppendValue(r.AppendKey(nil))
		size += len(encoded) + recordOverhead
	}
	return size <= o.cfg.MaxBatchBytes
}

// Parse decodes a record. The result does not alias key or value.
func (m *Machine) Parse(key, value []byte) (machine.Record, error) {
	k, err := logrecord.ParseGroupKey(key)
	if err != nil {
		return nil, err
	}
	switch {
	case k.IsOffsetCommit():
		r := &offsetRecord{group: k.Group, topic: k.Topic, partition: k.Partition}
		if value != nil {
			r.offset, err = m.parseOffset(value)
			if err != nil {
				return nil, fmt.Errorf("group %q, offset for %s-%d: %w", k.Group, k.Topic, k.Partition, err)
			}
		}
		return r, nil
	case k.IsGroupState():
		return parseStateRecord(key, value)
	case k.Known():
		r := &groupMetadataRecord{group: k.Group}
		if value != nil {
			r.value, err = parseGroup(value)
			if err != nil {
				return nil, fmt.Errorf("group %q: %w", k.Group, err)
			}
		}
		return r, nil
	}
	return nil, fmt.Errorf("%w: %d", machine.ErrUnknownRecord, k.Type)
}

func (m *Machine) parseOffset(value []byte) (*committedOffset, error) {
	v, err := logrecord.ParseOffsetCommitValue(value)
	if err != nil {
		return nil, err
	}
	return &committedOffset{
		offset:        v.Offset,
		leaderEpoch:   v.LeaderEpoch,
		committedAtMs: v.CommitTimestamp,
		offsetDetails: m.offsets.share(offsetDetails{
			metadata: v.Metadata, expiresAtMs: v.ExpireTimestamp, topicID: v.TopicID, skipped: skippedIn(&v.UnknownTags),
		}),
	}, nil
}

// parseGroup decodes a classic group and rejects inconsistent members.
func parseGroup(value []byte) (*kmsg.GroupMetadataValue, error) {
	v, err := logrecord.ParseGroupMetadataValue(value)
	if err != nil {
		return nil, err
	}
	if len(v.Members) > 0 && v.Protocol == nil {
		return nil, fmt.Errorf("%d members without a protocol", len(v.Members))
	}
	ids, instances := map[string]bool{}, map[string]bool{}
	for _, m := range v.Members {
		if m.MemberID == "" || ids[m.MemberID] {
			return nil, fmt.Errorf("member id %q is empty or taken", m.MemberID)
		}
		ids[m.MemberID] = true
		if m.InstanceID == nil {
			continue
		}
		if instances[*m.InstanceID] {
			return nil, fmt.Errorf("instance id %q is taken", *m.InstanceID)
		}
		instances[*m.InstanceID] = true
	}
	return &v, nil
}
