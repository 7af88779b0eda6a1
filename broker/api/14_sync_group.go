package api

import (
	"bytes"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/api/pipeline"
	"sluice/broker/coordinator/group"
	"sluice/broker/coordinator/machine"
)

// SyncGroup, versions 0 to 5.
//
//	1   throttle time
//	3   group_instance_id (KIP-345)
//	4   flexible
//	5   protocol type and name, both required (KIP-559)
//
// The response waits until the leader's assignment is committed.
//
// Differences from Apache Kafka: a second SyncGroup from a waiting member fails the first with
// REBALANCE_IN_PROGRESS; Kafka never responds to the first.

// firstSyncWithProtocol is the first version of SyncGroup that names the protocol.
const firstSyncWithProtocol = 5

func (h *Handlers) syncGroup(c *pipeline.Context, request *kmsg.SyncGroupRequest) pipeline.Reply {
	failed := func(err error) *kmsg.SyncGroupResponse {
		response := request.ResponseKind().(*kmsg.SyncGroupResponse)
		response.ErrorCode = c.Code(err)
		return response
	}
	if c.Version >= firstSyncWithProtocol && (request.ProtocolType == nil || request.Protocol == nil) {
		return pipeline.Respond(failed(kerr.InconsistentGroupProtocol))
	}
	if request.Group == "" {
		return pipeline.Respond(failed(kerr.InvalidGroupID))
	}
	for i := range request.GroupAssignment {
		request.GroupAssignment[i].MemberAssignment = bytes.Clone(request.GroupAssignment[i].MemberAssignment)
	}
	c.Release() // the response may take minutes
	reply, complete := c.Pending()
	h.parkGroup(request.Group, func(m *group.Machine, nowMs int64, t machine.Token) (machine.Effects, error) {
		h.watchMember(c, m, request.Group, request.MemberID)
		return m.SyncGroup(nowMs, request, t)
	}, func(answer any, err error) {
		if err != nil {
			complete(failed(err))
			return
		}
		complete(answer.(*kmsg.SyncGroupResponse))
	})
	return reply
}
