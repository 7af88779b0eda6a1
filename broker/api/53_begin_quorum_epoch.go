package api

// BeginQuorumEpoch (key 53): announces a new leader of the metadata quorum (KIP-595).
//
// Versions 0–1, for controllers only: 1 adds directory ids and the address of the leader (KIP-853).

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/api/pipeline"
)

func (h *Handlers) beginQuorumEpoch(c *pipeline.Context, request *kmsg.BeginQuorumEpochRequest) pipeline.Reply {
	return h.inQuorum(c, request)
}
