package api

// Vote (key 52): requests a vote or pre-vote (KIP-595, KIP-996).
//
// Versions 0–2, for controllers only: 1 adds directory ids and the address of the leader (KIP-853),
// 2 pre-votes.

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/api/pipeline"
)

func (h *Handlers) vote(c *pipeline.Context, request *kmsg.VoteRequest) pipeline.Reply {
	return h.inQuorum(c, request)
}
