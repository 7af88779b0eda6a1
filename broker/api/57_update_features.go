package api

// UpdateFeatures (key 57): finalizes other levels of features, such as metadata.version after an upgrade (KIP-584).
//
// Versions 0–2: 1 has the type of the change in place of "may be lower", and can only validate (KIP-778); 2 answers for all updates together.
//
// Differs from Apache Kafka: levels of features that this version does not serve (docs/APIS.md) cannot be finalized.

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/replication/metadata"
)

func (h *Handlers) updateFeatures(c *Context, request *kmsg.UpdateFeaturesRequest) Reply {
	return h.change(c, request, defaultTimeoutMs, metadata.UpdateFeatures(request))
}
