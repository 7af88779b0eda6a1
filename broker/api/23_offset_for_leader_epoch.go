package api

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/api/pipeline"
	"sluice/internal/auth/acl"
	"sluice/protocol/record"
	"sluice/replication/partition"
)

// OffsetForLeaderEpoch, versions 2 to 4.
//
//	2  current leader epoch
//	3  replica id
//	4  flexible
//
// Returns the largest leader epoch up to the requested one and its exclusive end offset, or -1 and
// -1. Consumers and followers use it to detect truncation.
//
// Differences from Apache Kafka: none known.
//
// KIPs: 101, 279, 320.

func (h *Handlers) offsetForLeaderEpoch(c *pipeline.Context, request *kmsg.OffsetForLeaderEpochRequest) pipeline.Reply {
	response := &kmsg.OffsetForLeaderEpochResponse{Topics: make([]kmsg.OffsetForLeaderEpochResponseTopic, len(request.Topics))}
	for i := range request.Topics {
		asked, answered := &request.Topics[i], &response.Topics[i]
		answered.Topic = asked.Topic
		answered.Partitions = make([]kmsg.OffsetForLeaderEpochResponseTopicPartition, len(asked.Partitions))
		for j := range asked.Partitions {
			q, a := &asked.Partitions[j], &answered.Partitions[j]
			a.Default()
			a.Partition = q.Partition
			end, err := h.endOfEpoch(c, asked.Topic, q)
			a.ErrorCode = c.Code(err)
			a.LeaderEpoch, a.EndOffset = int32(end.LeaderEpoch), end.EndOffset
		}
	}
	return pipeline.Respond(response)
}

func (h *Handlers) endOfEpoch(c *pipeline.Context, topic string, q *kmsg.OffsetForLeaderEpochRequestTopicPartition) (partition.EpochEnd, error) {
	unknown := partition.EpochEnd{LeaderEpoch: record.NoLeaderEpoch, EndOffset: record.NoOffset}
	if !c.MayCluster(acl.ClusterAction) && !c.Authorize(acl.Describe, acl.Topic, topic) {
		return unknown, kerr.TopicAuthorizationFailed
	}
	replica, err := h.Replicas.Get(topic, q.Partition)
	if err != nil {
		return unknown, err
	}
	end, err := replica.EndOffsetForEpoch(record.LeaderEpoch(q.CurrentLeaderEpoch), record.LeaderEpoch(q.LeaderEpoch))
	if err != nil {
		return unknown, err
	}
	return end, nil
}
