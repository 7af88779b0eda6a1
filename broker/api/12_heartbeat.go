package api

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/api/pipeline"
	"sluice/broker/coordinator/group"
	"sluice/broker/coordinator/machine"
)

// Heartbeat, versions 0 to 4.
//
//	1: throttle time. 3: group_instance_id (KIP-345). 4: flexible.
//
// REBALANCE_IN_PROGRESS asks the member to rejoin. As in Kafka, heartbeats succeed while the
// coordinator is loading, so that members stay in the group.
//
// Differences from Apache Kafka: none.

func (h *Handlers) heartbeat(c *pipeline.Context, request *kmsg.HeartbeatRequest) pipeline.Reply {
	response := request.ResponseKind().(*kmsg.HeartbeatResponse)
	if request.Group == "" {
		response.ErrorCode = kerr.InvalidGroupID.Code
		return pipeline.Respond(response)
	}
	reply, complete := c.Pending()
	h.submitGroup(request.Group, func(m *group.Machine, nowMs int64) (machine.Effects, error) {
		h.watchMember(c, m, request.Group, request.MemberID)
		return m.Heartbeat(nowMs, request)
	}, func(err error) {
		if !errors.Is(err, kerr.CoordinatorLoadInProgress) {
			response.ErrorCode = c.Code(err)
		}
		complete(response)
	})
	return reply
}
