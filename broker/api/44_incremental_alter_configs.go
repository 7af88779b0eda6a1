package api

// IncrementalAlterConfigs (key 44): sets, deletes, appends to and subtracts from single configs of
// topics, brokers, groups, client metrics subscriptions, and log levels.
//
// Versions 0–1: 1 is flexible.
//
// As in Kafka, each resource changes atomically and independently of the others. An invalid value
// gets INVALID_CONFIG for a topic and INVALID_REQUEST for a broker. Unknown broker configs are
// accepted, because plugins define their own.

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/api/pipeline"
	"sluice/replication/metadata"
)

func (h *Handlers) incrementalAlterConfigs(c *pipeline.Context, request *kmsg.IncrementalAlterConfigsRequest) pipeline.Reply {
	return h.alterOnBroker(c, incrementOf(request))
}

func (h *Handlers) incrementalAlterConfigsOfCluster(c *pipeline.Context, request *kmsg.IncrementalAlterConfigsRequest) pipeline.Reply {
	return h.alterOnController(c, incrementOf(request))
}

func incrementOf(request *kmsg.IncrementalAlterConfigsRequest) *alteration {
	a := &alteration{incremental: true, validateOnly: request.ValidateOnly}
	for _, in := range request.Resources {
		r := alteredResource{Type: metadata.ResourceType(in.ResourceType), Name: in.ResourceName}
		for _, e := range in.Configs {
			r.edits = append(r.edits, configEdit{name: e.Name, op: e.Op, value: e.Value})
		}
		a.resources = append(a.resources, r)
	}
	a.remainder = func(verdicts []*verdict) (kmsg.Request, metadata.Op) {
		left := *request
		left.Resources = undecided(request.Resources, verdicts)
		return &left, metadata.IncrementalAlterConfigs(&left)
	}
	return a
}
