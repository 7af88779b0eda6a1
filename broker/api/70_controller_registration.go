package api

// ControllerRegistration (key 70): registers a controller's endpoints and supported features
// (KIP-919).
//
// Version 0, for controllers only.

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/api/pipeline"
	"sluice/replication/metadata"
)

func (h *Handlers) controllerRegistration(c *pipeline.Context, request *kmsg.ControllerRegistrationRequest) pipeline.Reply {
	return h.change(c, request, defaultTimeoutMs, metadata.ControllerRegistration(request))
}
