package api

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/coordinator/group"
	"sluice/broker/coordinator/machine"
)

// StreamsGroupDescribe, versions 0 to 1: the topology, epochs, members and tasks of streams groups.
//
//	1: the assignor's name and, on request, the topology description (KIP-1331).
//
// Differences from Apache Kafka: results are in request order; Kafka groups them by partition.

func (h *Handlers) streamsGroupDescribe(c *Context, request *kmsg.StreamsGroupDescribeRequest) Reply {
	reply, complete := c.PendingReply()
	var size answerSize
	results := make([]kmsg.StreamsGroupDescribeResponseGroup, len(request.Groups))
	all := newCountdown(len(results), func() {
		if size.over() {
			complete(answerTooLarge())
			return
		}
		complete(Respond(&kmsg.StreamsGroupDescribeResponse{Groups: results}))
	})
	enabled := h.streamsGroupsEnabled()
	for i, id := range request.Groups {
		done := func(err error) {
			switch {
			case err != nil:
				results[i] = kmsg.NewStreamsGroupDescribeResponseGroup()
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
					results[i] = m.DescribeStreamsGroup(id, request.IncludeTopologyDescription)
					alone := kmsg.StreamsGroupDescribeResponse{Version: request.Version, Groups: results[i : i+1]}
					size.add(elementBytes*(1+len(results[i].Members)) + len(alone.AppendTo(nil)))
				}
				return machine.Effects{}, nil
			}, done)
		}
	}
	return reply
}
