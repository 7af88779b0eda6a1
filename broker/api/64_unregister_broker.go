package api

// UnregisterBroker (key 64): removes a decommissioned broker's registration.
//
// Version 0.

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/api/pipeline"
	"sluice/replication/metadata"
)

func (h *Handlers) unregisterBroker(c *pipeline.Context, request *kmsg.UnregisterBrokerRequest) pipeline.Reply {
	return h.change(c, request, defaultTimeoutMs, metadata.UnregisterBroker(request))
}
