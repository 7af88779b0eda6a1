package api

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/api/pipeline"
	"sluice/broker/coordinator/group"
	"sluice/broker/coordinator/machine"
)

// LeaveGroup, versions 0 to 5.
//
//	1   throttle time
//	3   several members, by member id or instance id (KIP-345)
//	4   flexible
//	5   reasons (KIP-800)
//
// Differences from Apache Kafka: the leaving member's pending SyncGroup gets UNKNOWN_MEMBER_ID;
// Kafka never responds to it.

// firstLeaveManyMembers is the first version of LeaveGroup that names several members.
const firstLeaveManyMembers = 3

func (h *Handlers) leaveGroup(c *pipeline.Context, request *kmsg.LeaveGroupRequest) pipeline.Reply {
	response := request.ResponseKind().(*kmsg.LeaveGroupResponse)
	if request.Group == "" {
		response.ErrorCode = kerr.InvalidGroupID.Code
		return pipeline.Respond(response)
	}
	leaving := request.Members
	if c.Version < firstLeaveManyMembers {
		leaving = []kmsg.LeaveGroupRequestMember{{MemberID: request.MemberID}}
	}
	reply, complete := c.Pending()
	var results []kmsg.LeaveGroupResponseMember
	h.submitGroup(request.Group, func(m *group.Machine, nowMs int64) (effects machine.Effects, err error) {
		results, effects = m.LeaveGroup(nowMs, request.Group, leaving)
		return effects, nil
	}, func(err error) {
		switch {
		case err != nil:
			response.ErrorCode = c.Code(err)
		case c.Version < firstLeaveManyMembers:
			response.ErrorCode = results[0].ErrorCode
		default:
			response.Members = results
		}
		complete(response)
	})
	return reply
}
