package api

import (
	"cmp"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/api/pipeline"
	"sluice/broker/coordinator/group"
	"sluice/broker/coordinator/machine"
	"sluice/internal/auth/acl"
)

// OffsetCommit, versions 0 to 10.
//
//	0   stored by the coordinator, not in ZooKeeper
//	1   generation and member ID; its commit timestamp is ignored
//	2   retention_time_ms, for this commit only
//	3   throttle time
//	5   retention_time_ms is gone (KIP-211)
//	6   leader epochs (KIP-320)
//	7   group_instance_id (KIP-345)
//	8   flexible
//	9   GROUP_ID_NOT_FOUND and STALE_MEMBER_EPOCH (KIP-848)
//	10  topic ids (KIP-848)
//
// Offsets of topics and partitions that exist are committed in one batch, all or none. A commit
// with generation -1 and no member id comes from a consumer that assigns partitions itself, and is
// accepted while the group is empty. The id of the topic is stored in every version, so that a
// recreated topic does not inherit the commit.
//
// Differences from Apache Kafka: results are in the order of the request; Kafka puts rejected
// topics first.

// firstCommitByTopicID is the first version of OffsetCommit that names topics by id.
const firstCommitByTopicID = 10

func (h *Handlers) offsetCommit(c *pipeline.Context, request *kmsg.OffsetCommitRequest) pipeline.Reply {
	response := request.ResponseKind().(*kmsg.OffsetCommitResponse)
	response.Topics = make([]kmsg.OffsetCommitResponseTopic, 0, len(request.Topics))
	known := *request
	known.Topics = nil
	var places [][]*kmsg.OffsetCommitResponseTopicPartition // the response entry of each partition in known.Topics
	image := h.Controller.Image()
	requestDenied := c.Require(acl.Read, acl.Group, request.Group)
	for _, t := range request.Topics {
		if len(t.Partitions) == 0 {
			continue
		}
		results := make([]kmsg.OffsetCommitResponseTopicPartition, len(t.Partitions))
		response.Topics = append(response.Topics, kmsg.OffsetCommitResponseTopic{Topic: t.Topic, TopicID: t.TopicID, Partitions: results})
		if c.Version >= firstCommitByTopicID {
			t.Topic = h.TopicName(t.TopicID)
		}
		topic, exists := image.Topic(t.Topic)
		denied := cmp.Or(requestDenied, c.RequireTopic(acl.Read, t.Topic, t.TopicID, c.Version >= firstCommitByTopicID))
		asked := t.Partitions
		t.Partitions = nil
		var place []*kmsg.OffsetCommitResponseTopicPartition
		for j, p := range asked {
			results[j].Partition = p.Partition
			switch {
			case denied != nil:
				results[j].ErrorCode = c.Code(denied)
			case !exists && c.Version >= firstCommitByTopicID:
				results[j].ErrorCode = kerr.UnknownTopicID.Code
			case !exists || p.Partition < 0 || int(p.Partition) >= len(topic.Partitions):
				results[j].ErrorCode = kerr.UnknownTopicOrPartition.Code
			default:
				t.Partitions = append(t.Partitions, p)
				place = append(place, &results[j])
			}
		}
		if len(t.Partitions) > 0 {
			t.TopicID = topic.ID
			known.Topics = append(known.Topics, t)
			places = append(places, place)
		}
	}
	if len(known.Topics) == 0 {
		reportRefusedOffsets(c, request.Group, response)
		return pipeline.Respond(response)
	}
	reply, complete := c.Pending()
	var committed *kmsg.OffsetCommitResponse
	h.submitGroup(known.Group, func(m *group.Machine, nowMs int64) (effects machine.Effects, err error) {
		committed, effects, err = m.CommitOffsets(nowMs, &known)
		return effects, err
	}, func(err error) {
		for i, place := range places {
			for j, result := range place {
				if err != nil {
					result.ErrorCode = c.Code(err)
				} else {
					result.ErrorCode = committed.Topics[i].Partitions[j].ErrorCode
				}
			}
		}
		reportRefusedOffsets(c, known.Group, response)
		complete(response)
	})
	return reply
}
