package group

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/coordinator/machine"
	"sluice/protocol/record"
)

// firstTransactionalNotFound is the first TxnOffsetCommit version that returns GROUP_ID_NOT_FOUND.
const firstTransactionalNotFound = 6

// CommitTransactionalOffsets is CommitOffsets for offsets that take effect when the producer's
// transaction commits. The caller obtains v from the transaction coordinator.
func (m *Machine) CommitTransactionalOffsets(nowMs int64, req *kmsg.TxnOffsetCommitRequest, v record.Verification) (*kmsg.TxnOffsetCommitResponse, machine.Effects, error) {
	o := m.begin(nowMs)
	fence, err := o.validateCommit(committer{
		group: req.Group, memberID: req.MemberID, instanceID: req.InstanceID, generation: req.Generation,
		knowsEpochs: req.Version >= firstTransactionalNotFound, transactional: true,
	})
	if err != nil {
		return nil, o.effects, err
	}
	resp := &kmsg.TxnOffsetCommitResponse{Topics: make([]kmsg.TxnOffsetCommitResponseTopic, len(req.Topics))}
	for i, t := range req.Topics {
		partitions := make([]kmsg.TxnOffsetCommitResponseTopicPartition, len(t.Partitions))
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
			o.effects.Records = append(o.effects.Records, &offsetRecord{
				group: req.Group, topic: t.Topic, partition: p.Partition,
				offset: &committedOffset{
					offset: p.Offset, leaderEpoch: max(p.LeaderEpoch, noLeaderEpoch), committedAtMs: nowMs,
					offsetDetails: m.offsets.share(offsetDetails{metadata: metadata, expiresAtMs: neverExpires, topicID: t.TopicID}),
				},
			})
		}
		resp.Topics[i] = kmsg.TxnOffsetCommitResponseTopic{Topic: t.Topic, TopicID: t.TopicID, Partitions: partitions}
	}
	if len(o.effects.Records) > 0 {
		o.effects.Transaction = &machine.Transaction{Producer: machine.Producer{ID: record.ProducerID(req.ProducerID), Epoch: record.ProducerEpoch(req.ProducerEpoch)}, Verification: v}
	}
	return resp, o.effects, nil
}
