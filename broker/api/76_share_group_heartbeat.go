package api

import (
	"cmp"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/coordinator/group"
	"sluice/broker/coordinator/machine"
	"sluice/broker/internal/kafkaerr"
)

// ShareGroupHeartbeat, version 1: joins, stays in or leaves a share group (KIP-932).
//
// A partition is assigned at the first heartbeat after its state has been initialized.

func (h *Handlers) shareGroupHeartbeat(c *Context, request *kmsg.ShareGroupHeartbeatRequest) Reply {
	heartbeat := &group.ShareHeartbeatRequest{ShareGroupHeartbeatRequest: request, ClientID: c.ClientID, ClientHost: clientHost(c.RemoteAddr)}
	if err := cmp.Or(h.checkShareMember(&request.GroupID, &request.MemberID), heartbeat.Validate()); err != nil {
		return Respond(&kmsg.ShareGroupHeartbeatResponse{ErrorCode: c.code(err), ErrorMessage: kafkaerr.Message(err)})
	}
	reply, complete := c.Pending()
	var response *kmsg.ShareGroupHeartbeatResponse
	var change *group.ShareChange
	h.submitGroup(request.GroupID, func(m *group.Machine, nowMs int64) (effects machine.Effects, _ error) {
		response, change, effects = m.ShareHeartbeat(nowMs, heartbeat)
		return effects, nil
	}, func(err error) {
		if change != nil {
			go func() { _, _ = h.ShareOffsets.Complete(change, err) }() // a later heartbeat retries
		}
		if err != nil {
			response = &kmsg.ShareGroupHeartbeatResponse{ErrorCode: c.code(err)}
		}
		complete(response)
	})
	return reply
}
