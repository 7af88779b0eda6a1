package api

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/coordinator/group"
	"sluice/broker/coordinator/machine"
)

// ConsumerGroupDescribe, versions 0 to 1: the epochs, members and assignments of consumer groups.
//
//	1: whether each member uses the classic or the consumer protocol (KIP-1099).
//
// A classic group gets GROUP_ID_NOT_FOUND, on which clients fall back to DescribeGroups.
//
// Differences from Apache Kafka: results are in request order; Kafka groups them by partition.

func (h *Handlers) consumerGroupDescribe(c *Context, request *kmsg.ConsumerGroupDescribeRequest) Reply {
	reply, complete := c.PendingReply()
	var size answerSize
	results := make([]kmsg.ConsumerGroupDescribeResponseGroup, len(request.Groups))
	all := newCountdown(len(results), func() {
		if size.over() {
			complete(answerTooLarge())
			return
		}
		complete(Respond(&kmsg.ConsumerGroupDescribeResponse{Groups: results}))
	})
	enabled := h.consumerGroupsEnabled()
	for i, id := range request.Groups {
		done := func(err error) {
			switch {
			case err != nil:
				results[i] = kmsg.NewConsumerGroupDescribeResponseGroup()
				results[i].Group, results[i].ErrorCode = id, c.code(err)
			case request.IncludeAuthorizedOperations && results[i].ErrorCode == 0:
				results[i].AuthorizedOperations = groupOperations
			}
			all.done()
		}
		switch {
		case !enabled:
			done(kerr.UnsupportedVersion)
		case id == "":
			done(kerr.InvalidGroupID)
		default:
			h.submitGroup(id, func(m *group.Machine, _ int64) (machine.Effects, error) {
				if !size.over() {
					results[i] = m.DescribeConsumerGroup(id)
					size.add(describedConsumerGroupBytes(&results[i]))
				}
				return machine.Effects{}, nil
			}, done)
		}
	}
	return reply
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
