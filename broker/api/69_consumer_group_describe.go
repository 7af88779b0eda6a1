package api

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/api/pipeline"
	"sluice/broker/coordinator/group"
)

// ConsumerGroupDescribe, versions 0 to 1: the epochs, members and assignments of consumer groups.
//
//	1: whether each member uses the classic or the consumer protocol (KIP-1099).
//
// A classic group gets GROUP_ID_NOT_FOUND, on which clients fall back to DescribeGroups.
//
// Differences from Apache Kafka: results are in request order; Kafka groups them by partition.

func (h *Handlers) consumerGroupDescribe(c *pipeline.Context, request *kmsg.ConsumerGroupDescribeRequest) pipeline.Reply {
	type result = kmsg.ConsumerGroupDescribeResponseGroup
	return groupDescriber[result]{
		enabled: h.consumerGroupsEnabled(), includeOperations: request.IncludeAuthorizedOperations,
		describe: func(m *group.Machine, id string) result { return describeConsumerGroup(c, m, id) },
		fields: func(g *result) groupFields {
			return groupFields{&g.Group, &g.ErrorCode, &g.ErrorMessage, &g.AuthorizedOperations}
		},
		size:    describedConsumerGroupBytes,
		respond: func(groups []result) kmsg.Response { return &kmsg.ConsumerGroupDescribeResponse{Groups: groups} },
		topics:  consumerGroupTopics,
		hidden:  hiddenAssignment,
	}.serve(h, c, request.Groups)
}

func describedConsumerGroupBytes(g *kmsg.ConsumerGroupDescribeResponseGroup) int {
	n := pipeline.ElementBytes + len(g.Group) + pipeline.TextBytes(g.ErrorMessage)
	for i := range g.Members {
		m := &g.Members[i]
		n += 3*pipeline.ElementBytes + len(m.MemberID) + len(m.ClientID) + len(m.ClientHost) + pipeline.TextBytes(m.InstanceID, m.RackID, m.SubscribedTopicRegex)
		for _, topic := range m.SubscribedTopics {
			n += 1 + len(topic)
		}
		for _, t := range slices.Concat(m.Assignment.TopicPartitions, m.TargetAssignment.TopicPartitions) {
			n += pipeline.ElementBytes + len(t.Topic) + 4*len(t.Partitions)
		}
	}
	return n
}

func consumerGroupTopics(g *kmsg.ConsumerGroupDescribeResponseGroup) (topics []string) {
	for _, m := range g.Members {
		for _, t := range slices.Concat(m.Assignment.TopicPartitions, m.TargetAssignment.TopicPartitions) {
			topics = append(topics, t.Topic)
		}
	}
	return topics
}
