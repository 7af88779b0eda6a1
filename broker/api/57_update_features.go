package api

// UpdateFeatures (key 57): finalizes feature levels, such as metadata.version after an upgrade
// (KIP-584).
//
// Versions 0–2: 1 replaces allow_downgrade with upgrade_type and adds validate_only (KIP-778); 2
// returns one result for all updates.
//
// Differences from Apache Kafka: unsupported feature levels (docs/reference/apis.md) cannot be finalized.

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/api/pipeline"
	"sluice/replication/metadata"
)

func (h *Handlers) updateFeatures(c *pipeline.Context, request *kmsg.UpdateFeaturesRequest) pipeline.Reply {
	return h.change(c, request, defaultTimeoutMs, metadata.UpdateFeatures(request))
}
