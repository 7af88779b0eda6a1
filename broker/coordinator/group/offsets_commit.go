package group

import (
	"math"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/coordinator/machine"
	"sluice/protocol/uuid"
)

// firstGroupNotFound is the first OffsetCommit version that returns GROUP_ID_NOT_FOUND.
const firstGroupNotFound = 9

// CommitOffsets commits a member's offsets. An empty group also accepts generation -1 without a
// member ID. The caller fills in topic names and IDs and checks that the topics exist. The response
// is in request order.
func (m *Machine) CommitOffsets(nowMs int64, req *kmsg.OffsetCommitRequest) (*kmsg.OffsetCommitResponse, machine.Effects, error) {
	o := m.begin(nowMs)
	fence, err := o.validateCommit(committer{
		group: req.Group, memberID: req.MemberID, instanceID: req.InstanceID, generation: req.Generation,
		knowsEpochs: req.Version >= firstGroupNotFound,
	})
	if err != nil {
		return nil, o.effects, err
	}
	expiresAtMs := int64(neverExpires)
	if req.RetentionTimeMillis != -1 {
		// Clamp to what the record can hold: positive, and without overflow.
		expiresAtMs = max(nowMs+min(req.RetentionTimeMillis, math.MaxInt64-nowMs), 1)
	}
	by := m.positionHolderOf(req.Group, req.MemberID)
	resp := &kmsg.OffsetCommitResponse{Topics: make([]kmsg.OffsetCommitResponseTopic, len(req.Topics))}
	for i, t := range req.Topics {
		partitions := make([]kmsg.OffsetCommitResponseTopicPartition, len(t.Partitions))
		for j, p := range t.Partitions {
			partitions[j].Partition = p.Partition
			metadata, ok := o.metadata(p.Metadata)
			if !ok {
				partitions[j].ErrorCode = kerr.OffsetMetadataTooLarge.Code
				continue
			}
			if err := fence(t.TopicID, p.Partition); err != nil {
				return nil, machine.Effects{}, err
			}
			if m.offsets.get(req.Group, t.Topic, p.Partition).isLoweredFrom(p.Offset, p.LeaderEpoch, by) {
				continue // if it were stored, the group would skip the records that replace the lost ones
			}
			leaderEpoch, topicID := p.LeaderEpoch, t.TopicID
			if expiresAtMs != neverExpires {
				leaderEpoch, topicID = noLeaderEpoch, [16]byte{} // the record version with an expiry lacks both
			}
			r := &offsetRecord{
				group:     req.Group,
				topic:     t.Topic,
				partition: p.Partition,
				offset: &committedOffset{
					offset:        p.Offset,
					leaderEpoch:   leaderEpoch,
					committedAtMs: nowMs,
					offsetDetails: m.offsets.share(offsetDetails{metadata: metadata, expiresAtMs: expiresAtMs, topicID: topicID}),
				},
			}
			o.lowerIfLost(r, by)
			o.effects.Records = append(o.effects.Records, r)
		}
		resp.Topics[i] = kmsg.OffsetCommitResponseTopic{Topic: t.Topic, TopicID: t.TopicID, Partitions: partitions}
	}
	return resp, o.effects, nil
}

// metadata returns an offset's metadata string, or false if it is too long.
func (o *op) metadata(m *string) (string, bool) {
	if m == nil {
		return "", true
	}
	return *m, len(*m) <= o.cfg.OffsetMetadataMaxSize || utf16Len(*m) <= o.cfg.OffsetMetadataMaxSize
}

// A committer identifies the sender of a commit.
type committer struct {
	group, memberID string
	instanceID      *string
	generation      int32 // or member epoch
	transactional   bool
	knowsEpochs     bool // the request version has GROUP_ID_NOT_FOUND and STALE_MEMBER_EPOCH
}

// validateCommit applies the group's fencing rules. The fence it returns without an error is never nil.
func (o *op) validateCommit(c committer) (fence partitionFence, err error) {
	switch g := o.groups[c.group]; {
	case g != nil:
		fence, err = g.validateCommit(o, c)
	case c.generation < 0: // replaying the offsets creates the group
	case c.knowsEpochs:
		err = o.rejoinIfLost(c.generation, kerr.GroupIDNotFound)
	default:
		err = kerr.IllegalGeneration
	}
	if err == nil && o.offsets.byGroup[c.group] == nil { // a group that has offsets never loses its progress
		err = o.env.Admit()
	}
	if fence == nil {
		fence = func(uuid.UUID, int32) error { return nil }
	}
	return fence, err
}
