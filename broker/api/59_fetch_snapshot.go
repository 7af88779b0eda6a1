package api

// FetchSnapshot (key 59): a node that is too far behind reads a metadata snapshot in chunks (KIP-630).
//
// Versions 0–1, for controllers only: 1 adds the fetcher's directory id and the leader's address
// (KIP-853).

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/api/pipeline"
)

func (h *Handlers) fetchSnapshot(c *pipeline.Context, request *kmsg.FetchSnapshotRequest) pipeline.Reply {
	return h.inQuorum(c, request)
}
