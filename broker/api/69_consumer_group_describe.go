package api

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// ConsumerGroupDescribe, versions 0 to 1: the epochs, members and assignments of consumer groups.
//
//	1: whether each member uses the classic or the consumer protocol (KIP-1099).
//
// A classic group gets GROUP_ID_NOT_FOUND, on which clients fall back to DescribeGroups.
//
// Differences from Apache Kafka: results are in request order; Kafka groups them by partition.

func (h *Handlers) consumerGroupDescribe(c *Context, request *kmsg.ConsumerGroupDescribeRequest) Reply {
	type result = kmsg.ConsumerGroupDescribeResponseGroup
	return groupDescriber[result]{
		enabled: h.consumerGroupsEnabled(), includeOperations: request.IncludeAuthorizedOperations,
		describe: c.describeConsumerGroup,
		fields: func(g *result) groupFields {
			return groupFields{&g.Group, &g.ErrorCode, &g.ErrorMessage, &g.AuthorizedOperations}
		},
		size:    describedConsumerGroupBytes,
		respond: func(groups []result) kmsg.Response { return &kmsg.ConsumerGroupDescribeResponse{Groups: groups} },
		topics:  consumerGroupTopics,
		hidden:  hiddenAssignment,
	}.serve(c, request.Groups)
}

func describedConsumerGroupBytes(g *kmsg.ConsumerGroupDescribeResponseGroup) int {
	n := elementBytes + len(g.Group) + textBytes(g.ErrorMessage)
	for i := range g.Members {
		m := &g.Members[i]
		n += 3*elementBytes + len(m.MemberID) + len(m.ClientID) + len(m.ClientHost) + textBytes(m.InstanceID, m.RackID, m.SubscribedTopicRegex)
		for _, topic := range m.SubscribedTopics {
			n += 1 + len(topic)
		}
		for _, t := range slices.Concat(m.Assignment.TopicPartitions, m.TargetAssignment.TopicPartitions) {
			n += elementBytes + len(t.Topic) + 4*len(t.Partitions)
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
