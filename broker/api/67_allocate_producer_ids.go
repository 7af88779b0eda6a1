package api

// AllocateProducerIds (key 67): reserves a block of producer ids for a broker (KIP-730).
//
// Version 0, for controllers only.

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/api/pipeline"
	"sluice/replication/metadata"
)

func (h *Handlers) allocateProducerIDs(c *pipeline.Context, request *kmsg.AllocateProducerIDsRequest) pipeline.Reply {
	return h.change(c, request, defaultTimeoutMs, metadata.AllocateProducerIDs(request))
}
