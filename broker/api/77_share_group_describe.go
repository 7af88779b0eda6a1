package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/api/pipeline"
	"sluice/broker/coordinator/group"
)

// ShareGroupDescribe, version 1: the epochs, members and assignments of share groups.
//
// Differences from Apache Kafka: results are in request order; Kafka groups them by partition.

func (h *Handlers) shareGroupDescribe(c *pipeline.Context, request *kmsg.ShareGroupDescribeRequest) pipeline.Reply {
	type result = kmsg.ShareGroupDescribeResponseGroup
	return groupDescriber[result]{
		enabled: h.shareGroupsEnabled(c), includeOperations: request.IncludeAuthorizedOperations,
		describe: (*group.Machine).DescribeShareGroup,
		fields: func(g *result) groupFields {
			return groupFields{&g.GroupID, &g.ErrorCode, &g.ErrorMessage, &g.AuthorizedOperations}
		},
		size:    describedShareGroupBytes,
		respond: func(groups []result) kmsg.Response { return &kmsg.ShareGroupDescribeResponse{Groups: groups} },
		topics:  shareGroupTopics,
		hidden:  hiddenAssignment,
	}.serve(h, c, request.GroupIDs)
}

func describedShareGroupBytes(g *kmsg.ShareGroupDescribeResponseGroup) int {
	n := pipeline.ElementBytes + len(g.GroupID) + pipeline.TextBytes(g.ErrorMessage)
	for i := range g.Members {
		m := &g.Members[i]
		n += 3*pipeline.ElementBytes + len(m.ClientID) + pipeline.TextBytes(m.RackID)
		for _, topic := range m.SubscribedTopicNames {
			n += 1 + len(topic)
		}
		for _, t := range m.Assignment.TopicPartitions {
			n += pipeline.ElementBytes + len(t.Topic) + 4*len(t.Partitions)
		}
	}
	return n
}

func shareGroupTopics(g *kmsg.ShareGroupDescribeResponseGroup) (topics []string) {
	for _, m := range g.Members {
		for _, t := range m.Assignment.TopicPartitions {
			topics = append(topics, t.Topic)
		}
	}
	return topics
}
