package api

// AddRaftVoter (key 80): adds a voter to the metadata quorum (KIP-853).
//
// Versions 0–1: 1 can respond before the change is committed.

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/api/pipeline"
)

func (h *Handlers) addRaftVoter(c *pipeline.Context, request *kmsg.AddRaftVoterRequest) pipeline.Reply {
	return h.inQuorum(c, request)
}
