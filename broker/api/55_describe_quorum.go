package api

// DescribeQuorum (key 55): returns the metadata quorum's leader, voters, observers and their
// offsets (KIP-595).
//
// Versions 0–2: 1 adds the last fetch and caught-up timestamps (KIP-836), 2 directory ids, voter
// endpoints and error messages (KIP-853).
//
// Differences from Apache Kafka: a tagged field names the controllers that are no super users, if any.

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/api/pipeline"
)

func (h *Handlers) describeQuorum(c *pipeline.Context, request *kmsg.DescribeQuorumRequest) pipeline.Reply {
	return h.inQuorum(c, request)
}
