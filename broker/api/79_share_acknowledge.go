package api

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/api/pipeline"
	"sluice/broker/share"
	"sluice/protocol/kafkaerr"
	"sluice/protocol/topicpartition"
)

// ShareAcknowledge, versions 1 to 2: acknowledges records, and may close the share session.
//
// 2: renewal of locks (KIP-1222).
//
// A partition's acknowledgements apply together or not at all, except that a queue applies the
// others beside one that comes after its lock. Success means that they are saved.

func (h *Handlers) shareAcknowledge(c *pipeline.Context, request *kmsg.ShareAcknowledgeRequest) pipeline.Reply {
	if err := h.checkShareMember(c, request.GroupID, request.MemberID); err != nil {
		return pipeline.Respond(&kmsg.ShareAcknowledgeResponse{ErrorCode: c.Code(err)})
	}
	if request.ShareSessionEpoch == share.OpenEpoch {
		return pipeline.Respond(&kmsg.ShareAcknowledgeResponse{ErrorCode: kerr.InvalidShareSessionEpoch.Code})
	}
	session, _, err := h.Shares.Begin(c.Context, share.SessionRequest{Group: *request.GroupID, Member: *request.MemberID, Epoch: request.ShareSessionEpoch})
	if err != nil {
		return pipeline.Respond(&kmsg.ShareAcknowledgeResponse{ErrorCode: c.Code(err)})
	}
	parts, settings := &shareParts{}, h.Shares.Settings(*request.GroupID)
	for _, t := range request.Topics {
		for _, p := range t.Partitions {
			part := parts.get(topicpartition.Key{TopicID: t.TopicID, Index: p.Partition})
			for _, b := range p.AcknowledgementBatches {
				part.addAck(b.FirstOffset, b.LastOffset, b.AcknowledgeTypes)
			}
		}
	}
	parts.acknowledge(c, session, settings, request.IsRenewAck)
	if request.ShareSessionEpoch == share.CloseEpoch {
		session.Close()
	}
	return c.Async(func() kmsg.Response {
		parts.awaitSaved()
		reportRefusedAcks(c, *request.GroupID, parts)
		return shareAcknowledgeResponse(c, parts, settings.LockDurationMs)
	})
}

func shareAcknowledgeResponse(c *pipeline.Context, parts *shareParts, lockMs int32) kmsg.Response {
	response := &kmsg.ShareAcknowledgeResponse{AcquisitionLockTimeoutMillis: lockMs}
	var nodes []kmsg.ShareFetchResponseNodeEndpoint
	for _, topic := range parts.topics {
		t := kmsg.ShareAcknowledgeResponseTopic{TopicID: topic[0].TopicID}
		for _, p := range topic {
			result := kmsg.ShareAcknowledgeResponseTopicPartition{Partition: p.Index, ErrorCode: c.Code(p.ackErr), ErrorMessage: kafkaerr.Message(p.ackErr)}
			result.CurrentLeader.LeaderID, result.CurrentLeader.LeaderEpoch = leaderHint(c, p.Key, p.ackErr, &nodes)
			t.Partitions = append(t.Partitions, result)
		}
		response.Topics = append(response.Topics, t)
	}
	for _, n := range nodes {
		response.NodeEndpoints = append(response.NodeEndpoints, kmsg.ShareAcknowledgeResponseNodeEndpoint(n))
	}
	return response
}
