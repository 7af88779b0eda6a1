package api

import (
	"cmp"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/api/pipeline"
	"sluice/broker/coordinator/sharestate"
	"sluice/internal/auth/acl"
)

// AlterShareGroupOffsets, version 0: sets start offsets of a share group without members, which
// discards the delivery state of those partitions. A missing group is created.

func (h *Handlers) alterShareGroupOffsets(c *pipeline.Context, request *kmsg.AlterShareGroupOffsetsRequest) pipeline.Reply {
	return c.Async(func() kmsg.Response {
		topics, err := h.alterShareOffsets(c, request)
		response := &kmsg.AlterShareGroupOffsetsResponse{Topics: topics}
		response.ErrorCode, response.ErrorMessage = c.DetailedError(err)
		return response
	})
}

func (h *Handlers) alterShareOffsets(c *pipeline.Context, request *kmsg.AlterShareGroupOffsetsRequest) ([]kmsg.AlterShareGroupOffsetsResponseTopic, error) {
	if err := h.checkShareGroup(c, acl.Read, request.GroupID); err != nil {
		return nil, err
	}
	results, offsets := make([]kmsg.AlterShareGroupOffsetsResponseTopic, len(request.Topics)), map[sharestate.Key]int64{}
	for i, t := range request.Topics {
		id, count := h.topicLayout(t.Topic)
		denied := c.Require(acl.Read, acl.Topic, t.Topic)
		results[i].Topic, results[i].TopicID = t.Topic, id
		for _, p := range t.Partitions {
			result := kmsg.AlterShareGroupOffsetsResponseTopicPartition{Partition: p.Partition}
			if denied != nil || p.Partition < 0 || p.Partition >= count {
				result.ErrorCode, result.ErrorMessage = c.ErrorFor(cmp.Or[error](denied, kerr.UnknownTopicOrPartition))
			} else {
				offsets[sharestate.Key{Group: request.GroupID, Topic: id, Partition: p.Partition}] = p.StartOffset
			}
			results[i].Partitions = append(results[i].Partitions, result)
		}
	}
	outcomes, err := h.moveShareOffsets(c, request, offsets)
	if err != nil {
		return nil, err
	}
	for _, t := range results {
		if outcome, changed := outcomes[t.TopicID]; changed && outcome == nil {
			c.AuditChange(acl.Group, request.GroupID, "altered the share offsets of topic %s", t.Topic)
		}
		for i := range t.Partitions {
			if p := &t.Partitions[i]; p.ErrorCode == 0 {
				p.ErrorCode, p.ErrorMessage = c.DetailedError(outcomes[t.TopicID])
			}
		}
	}
	return results, nil
}
