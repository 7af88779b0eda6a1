package api

import (
	"crypto/rand"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/coordinator/group"
	"sluice/broker/coordinator/machine"
	"sluice/protocol/uuid"
)

// ConsumerGroupHeartbeat, versions 0 to 1: joins, stays in or leaves a consumer group (KIP-848).
//
//	1: regex subscriptions; the client chooses its member ID (KIP-1082).
//
// The response is UNSUPPORTED_VERSION unless group.version is 1 and
// group.coordinator.rebalance.protocols lists consumer.
//
// Differences from Apache Kafka: a static member may rejoin under its own member ID. The response to
// a new regex asks for the next heartbeat within 100 ms. Subscriptions have limits (docs/GROUPS.md).

func (h *Handlers) consumerGroupHeartbeat(c *Context, request *kmsg.ConsumerGroupHeartbeatRequest) Reply {
	if !h.consumerGroupsEnabled() {
		return Respond(&kmsg.ConsumerGroupHeartbeatResponse{ErrorCode: kerr.UnsupportedVersion.Code})
	}
	heartbeat := &group.ConsumerHeartbeatRequest{
		ConsumerGroupHeartbeatRequest: request,
		ClientID:                      c.ClientID,
		ClientHost:                    clientHost(c.RemoteAddr),
	}
	assignors, _ := h.Config().ConsumerAssignors()
	response := heartbeat.Refusal(assignors)
	if response != nil {
		return Respond(response)
	}
	if request.MemberID == "" {
		heartbeat.NewMemberID = newMemberID()
	}
	reply, complete := c.Pending()
	h.submitGroup(request.Group, func(m *group.Machine, nowMs int64) (effects machine.Effects, _ error) {
		response, effects = m.ConsumerHeartbeat(nowMs, heartbeat)
		return effects, nil
	}, func(err error) {
		if err != nil {
			response = &kmsg.ConsumerGroupHeartbeatResponse{ErrorCode: c.code(err)}
		}
		complete(response)
	})
	return reply
}

func (h *Handlers) consumerGroupsEnabled() bool {
	return h.Controller.Image().FeatureLevel(group.Feature) >= 1 && h.Config().GroupProtocolEnabled("consumer")
}

// newMemberID returns a random member ID in the form that consumer groups use.
func newMemberID() string {
	id, _ := uuid.New(rand.Reader) // crypto/rand never fails
	return id.String()
}
