package api

// EndQuorumEpoch (key 54): the leader of the metadata quorum resigns (KIP-595).
//
// Versions 0–1, for controllers only: 1 adds directory ids and the address of the leader (KIP-853).
//
// Differences from Apache Kafka: a notified voter grants the first pre-vote request
// immediately. Kafka's voters first wait for their own timeout, which delays the election.

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/api/pipeline"
)

func (h *Handlers) endQuorumEpoch(c *pipeline.Context, request *kmsg.EndQuorumEpochRequest) pipeline.Reply {
	return h.inQuorum(c, request)
}
