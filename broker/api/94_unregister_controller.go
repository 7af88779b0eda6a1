package api

// UnregisterController (key 94): removes the registration of a former voter.
//
// Version 0.

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/api/pipeline"
	"sluice/replication/metadata"
)

func (h *Handlers) unregisterController(c *pipeline.Context, request *kmsg.UnregisterControllerRequest) pipeline.Reply {
	return h.change(c, request, defaultTimeoutMs, metadata.UnregisterController(request))
}
