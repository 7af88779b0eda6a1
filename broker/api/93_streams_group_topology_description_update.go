package api

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/api/pipeline"
	"sluice/broker/coordinator/group"
	"sluice/broker/coordinator/machine"
)

// StreamsGroupTopologyDescriptionUpdate, version 0: a member sends the processor graph that a
// heartbeat response asked for (KIP-1331).
//
// The response is UNSUPPORTED_VERSION unless group.streams.topology.description.plugin.class is set.
//
// Differences from Apache Kafka: whichever class is named, the coordinator keeps the description in
// memory, up to 1 MiB for each group. A new coordinator requests it again.

func (h *Handlers) streamsGroupTopologyDescriptionUpdate(c *pipeline.Context, request *kmsg.StreamsGroupTopologyDescriptionUpdateRequest) pipeline.Reply {
	response := &kmsg.StreamsGroupTopologyDescriptionUpdateResponse{ErrorCode: kerr.UnsupportedVersion.Code}
	if !h.streamsGroupsEnabled() {
		return pipeline.Respond(response)
	}
	if !h.Config().StreamsGroup(nil).KeepDescriptions {
		response.ErrorMessage = new("The broker has no streams group topology description plugin configured.")
		return pipeline.Respond(response)
	}
	reply, complete := c.Pending()
	h.submitGroup(request.Group, func(m *group.Machine, _ int64) (machine.Effects, error) {
		response = m.UpdateTopologyDescription(request)
		return machine.Effects{}, nil
	}, func(err error) {
		if err != nil {
			response = &kmsg.StreamsGroupTopologyDescriptionUpdateResponse{ErrorCode: c.Code(err)}
		}
		complete(response)
	})
	return reply
}
