package api

// ControllerRegistration (key 70): a controller tells the active one where it is reached and which features it supports (KIP-919).
//
// Version 0, for controllers only.

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/replication/metadata"
)

func (h *Handlers) controllerRegistration(c *Context, request *kmsg.ControllerRegistrationRequest) Reply {
	return h.change(c, request, defaultTimeoutMs, metadata.ControllerRegistration(request))
}
