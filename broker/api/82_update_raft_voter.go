package api

// UpdateRaftVoter (key 82): updates a voter's endpoints and supported kraft.version range
// (KIP-853).
//
// Version 0, for controllers only.

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/api/pipeline"
)

func (h *Handlers) updateRaftVoter(c *pipeline.Context, request *kmsg.UpdateRaftVoterRequest) pipeline.Reply {
	return h.inQuorum(c, request)
}
