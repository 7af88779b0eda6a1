package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/coordinator/group"
	"sluice/broker/coordinator/machine"
)

// ShareGroupDescribe, version 1: the epochs, members and assignments of share groups.
//
// Differences from Apache Kafka: results are in request order; Kafka groups them by partition.

func (h *Handlers) shareGroupDescribe(c *Context, request *kmsg.ShareGroupDescribeRequest) Reply {
	reply, complete := c.PendingReply()
	var size answerSize
	results := make([]kmsg.ShareGroupDescribeResponseGroup, len(request.GroupIDs))
	all := newCountdown(len(results), func() {
		if size.over() {
			complete(answerTooLarge())
			return
		}
		complete(Respond(&kmsg.ShareGroupDescribeResponse{Groups: results}))
	})
	for i, id := range request.GroupIDs {
		done := func(err error) {
			switch {
			case err != nil:
				results[i] = kmsg.NewShareGroupDescribeResponseGroup()
				results[i].GroupID, results[i].ErrorCode = id, c.code(err)
			case request.IncludeAuthorizedOperations && results[i].ErrorCode == 0:
				results[i].AuthorizedOperations = groupOperations
			}
			all.done()
		}
		if err := h.checkShareGroup(id); err != nil {
			done(err)
			continue
		}
		h.submitGroup(id, func(m *group.Machine, _ int64) (machine.Effects, error) {
			if !size.over() {
				results[i] = m.DescribeShareGroup(id)
				size.add(describedShareGroupBytes(&results[i]))
			}
			return machine.Effects{}, nil
		}, done)
	}
	return reply
}

func describedShareGroupBytes(g *kmsg.ShareGroupDescribeResponseGroup) int {
	n := elementBytes + len(g.GroupID) + textBytes(g.ErrorMessage)
	for i := range g.Members {
		m := &g.Members[i]
		n += 3*elementBytes + len(m.ClientID) + textBytes(m.RackID)
		for _, topic := range m.SubscribedTopicNames {
			n += 1 + len(topic)
		}
		for _, t := range m.Assignment.TopicPartitions {
			n += elementBytes + len(t.Topic) + 4*len(t.Partitions)
		}
	}
	return n
}
