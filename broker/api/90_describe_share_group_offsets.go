package api

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/api/pipeline"
	"sluice/broker/coordinator/sharestate"
	"sluice/broker/share/persister"
	"sluice/internal/auth/acl"
	"sluice/protocol/logrecord"
)

// DescribeShareGroupOffsets, versions 0 to 1: the start offsets of share groups.
//
// 1: lag (KIP-1226).
//
// Differences from Apache Kafka: the start offset includes the last acknowledgement; Kafka's trails
// by one write. An unavailable share coordinator is an error, not start offset -1.

func (h *Handlers) describeShareGroupOffsets(c *pipeline.Context, request *kmsg.DescribeShareGroupOffsetsRequest) pipeline.Reply {
	return c.AsyncReply(func() pipeline.Reply {
		size := h.NewResponseSize()
		response := &kmsg.DescribeShareGroupOffsetsResponse{}
		for i, asked := range request.Groups {
			g := kmsg.DescribeShareGroupOffsetsResponseGroup{GroupID: asked.GroupID}
			topics, err := h.shareTopicsToDescribe(c, asked)
			g.ErrorCode, g.ErrorMessage = c.ErrorFor(err)
			if g.ErrorCode == kerr.GroupAuthorizationFailed.Code {
				g.ErrorMessage = nil // as in Kafka
			}
			for _, t := range topics {
				if !size.Add(len(t.Name) + pipeline.ElementBytes*(1+len(t.Partitions))) {
					return size.TooLarge()
				}
				g.Topics = append(g.Topics, h.describeShareTopic(c, asked.GroupID, t))
			}
			h.inspectQueue(c, request, i, &g)
			response.Groups = append(response.Groups, g)
		}
		return pipeline.Respond(response)
	})
}

func (h *Handlers) shareTopicsToDescribe(c *pipeline.Context, asked kmsg.DescribeShareGroupOffsetsRequestGroup) (topics []logrecord.ShareTopic, err error) {
	if !h.shareGroupsEnabled(c) {
		return nil, kerr.UnsupportedVersion
	}
	if err := c.Require(acl.Describe, acl.Group, asked.GroupID); err != nil {
		return nil, err
	}
	if asked.Topics == nil {
		topics, err = h.ShareOffsets.Partitions(asked.GroupID)
		if err != nil {
			return nil, err
		}
		return slices.DeleteFunc(topics, func(t logrecord.ShareTopic) bool {
			return h.TopicName(t.ID) == "" || !c.May(acl.Describe, acl.Topic, t.Name)
		}), nil
	}
	for _, t := range asked.Topics {
		id, _ := h.topicLayout(t.Topic)
		topics = append(topics, logrecord.ShareTopic{ID: id, Name: t.Topic, Partitions: t.Partitions})
	}
	return topics, nil
}

func (h *Handlers) describeShareTopic(c *pipeline.Context, groupID string, t logrecord.ShareTopic) kmsg.DescribeShareGroupOffsetsResponseGroupTopic {
	results := make([]kmsg.DescribeShareGroupOffsetsResponseGroupTopicPartition, len(t.Partitions))
	if err := c.Require(acl.Describe, acl.Topic, t.Name); err != nil {
		for i, index := range t.Partitions {
			p := &results[i]
			p.Partition, p.StartOffset, p.Lag = index, -1, -1
			p.ErrorCode, p.ErrorMessage = c.ErrorFor(err)
		}
		return kmsg.DescribeShareGroupOffsetsResponseGroupTopic{Topic: t.Name, Partitions: results}
	}
	calls, ctx, cancel := persister.FanOut(c)
	defer cancel()
	for i, index := range t.Partitions {
		calls.Go(func() error {
			state, lag, err := h.ShareOffsets.Describe(ctx, sharestate.Key{Group: groupID, Topic: t.ID, Partition: index})
			p := kmsg.DescribeShareGroupOffsetsResponseGroupTopicPartition{Partition: index, StartOffset: state.StartOffset, LeaderEpoch: state.LeaderEpoch, Lag: lag}
			p.ErrorCode, p.ErrorMessage = c.ErrorFor(err)
			results[i] = p
			return err
		})
	}
	_ = calls.Wait() // each partition carries its own error
	return kmsg.DescribeShareGroupOffsetsResponseGroupTopic{Topic: t.Name, TopicID: t.ID, Partitions: results}
}
