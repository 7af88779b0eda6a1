package api

// RemoveRaftVoter (key 81): removes a voter from the metadata quorum (KIP-853).
//
// Version 0.
//
// Differences from Apache Kafka: the last voter cannot be removed.

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/api/pipeline"
)

func (h *Handlers) removeRaftVoter(c *pipeline.Context, request *kmsg.RemoveRaftVoterRequest) pipeline.Reply {
	return h.inQuorum(c, request)
}
