package api

// AlterPartition (key 56): a partition leader proposes an ISR change (KIP-497).
//
// Versions 2–3, for controllers only: 2 uses topic ids, 3 has the broker epoch of each replica
// (KIP-903).

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/api/pipeline"
	"sluice/replication/metadata"
)

func (h *Handlers) alterPartition(c *pipeline.Context, request *kmsg.AlterPartitionRequest) pipeline.Reply {
	return h.change(c, request, defaultTimeoutMs, metadata.AlterPartition(request))
}
