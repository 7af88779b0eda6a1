package api

// AlterConfigs (key 33): replaces all configs of a resource by those of the request. Clients use
// IncrementalAlterConfigs where they can.
//
// Versions 0–2: 1 as 0; 2 is flexible.
//
// As in Kafka, each resource changes atomically and independently of the others.

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/api/pipeline"
	"sluice/replication/metadata"
)

func (h *Handlers) alterConfigs(c *pipeline.Context, request *kmsg.AlterConfigsRequest) pipeline.Reply {
	return h.alterOnBroker(c, replacementOf(request))
}

func (h *Handlers) alterConfigsOfCluster(c *pipeline.Context, request *kmsg.AlterConfigsRequest) pipeline.Reply {
	return h.alterOnController(c, replacementOf(request))
}

func replacementOf(request *kmsg.AlterConfigsRequest) *alteration {
	a := &alteration{validateOnly: request.ValidateOnly}
	for _, in := range request.Resources {
		r := alteredResource{Type: metadata.ResourceType(in.ResourceType), Name: in.ResourceName}
		for _, e := range in.Configs {
			r.edits = append(r.edits, configEdit{name: e.Name, value: e.Value})
		}
		a.resources = append(a.resources, r)
	}
	a.remainder = func(verdicts []*verdict) (kmsg.Request, metadata.Op) {
		left := *request
		left.Resources = undecided(request.Resources, verdicts)
		return &left, metadata.AlterConfigs(&left)
	}
	return a
}
