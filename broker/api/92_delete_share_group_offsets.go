package api

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/api/pipeline"
	"sluice/broker/coordinator/group"
	"sluice/broker/coordinator/machine"
	"sluice/internal/auth/acl"
	"sluice/protocol/kafkaerr"
)

// DeleteShareGroupOffsets, version 0: deletes the state that a share group without members has for
// whole topics. The group then starts again at share.auto.offset.reset.

func (h *Handlers) deleteShareGroupOffsets(c *pipeline.Context, request *kmsg.DeleteShareGroupOffsetsRequest) pipeline.Reply {
	return c.Async(func() kmsg.Response {
		topics, err := h.deleteShareOffsets(c, request)
		response := &kmsg.DeleteShareGroupOffsetsResponse{Topics: topics}
		response.ErrorCode, response.ErrorMessage = c.DetailedError(err)
		return response
	})
}

func (h *Handlers) deleteShareOffsets(c *pipeline.Context, request *kmsg.DeleteShareGroupOffsetsRequest) ([]kmsg.DeleteShareGroupOffsetsResponseTopic, error) {
	if err := h.checkShareGroup(c, acl.Delete, request.GroupID); err != nil {
		return nil, err
	}
	allowed := map[string]bool{}
	for _, t := range request.Topics {
		allowed[t.Topic] = c.Authorize(acl.Read, acl.Topic, t.Topic)
	}
	outcomes, err := h.ShareOffsets.Change(request.GroupID, func(m *group.Machine, nowMs int64) (*group.ShareChange, machine.Effects, error) {
		return m.DeleteShareOffsets(nowMs, request.GroupID, func(topic string) bool { return allowed[topic] })
	})
	if err != nil {
		return nil, err
	}
	results := make([]kmsg.DeleteShareGroupOffsetsResponseTopic, len(request.Topics))
	for i, t := range request.Topics {
		id, _ := h.topicLayout(t.Topic)
		outcome, hadState := outcomes[id]
		switch {
		case !allowed[t.Topic]:
			outcome = kerr.TopicAuthorizationFailed
		case hadState:
			results[i].TopicID = id
		case id.IsZero():
			outcome = kerr.UnknownTopicOrPartition
		default:
			outcome = kafkaerr.New(kerr.UnknownTopicOrPartition, "There is no offset information to delete.")
		}
		if outcome == nil {
			c.AuditChange(acl.Group, request.GroupID, "deleted the share offsets of topic %s", t.Topic)
		}
		results[i].Topic = t.Topic
		results[i].ErrorCode, results[i].ErrorMessage = c.DetailedError(outcome)
	}
	return results, nil
}
