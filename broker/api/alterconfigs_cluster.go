package api

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/internal/acl"
	"sluice/replication/metadata"
)

// The controller side of altering configs: it applies its own log levels and runs the rest as one
// operation. The forwarding broker has already done the broker-side validation.

func (h *Handlers) incrementalAlterConfigsOfCluster(c *Context, request *kmsg.IncrementalAlterConfigsRequest) Reply {
	named := make(map[metadata.ConfigResource]int, len(request.Resources))
	for i := range request.Resources {
		named[metadata.ConfigResource{Type: metadata.ResourceType(request.Resources[i].ResourceType), Name: request.Resources[i].ResourceName}]++
	}
	verdicts := make([]*verdict, len(request.Resources))
	left := *request
	left.Resources = nil
	for i := range request.Resources {
		in := &request.Resources[i]
		r := alteredResource{ConfigResource: metadata.ConfigResource{Type: metadata.ResourceType(in.ResourceType), Name: in.ResourceName}}
		for _, e := range in.Configs {
			r.edits = append(r.edits, configEdit{name: e.Name, op: e.Op, value: e.Value})
		}
		switch {
		case r.Type == metadata.BrokerLoggerResource:
			verdicts[i] = &verdict{h.alterLoggers(c, acl.ClusterAction, &r, request.ValidateOnly)}
		case !r.known():
			verdicts[i] = &verdict{&metadata.Error{Code: kerr.UnsupportedVersion.Code, Message: fmt.Sprintf("Unknown resource type %d.", int8(r.Type))}}
		case named[r.ConfigResource] > 1:
			verdicts[i] = &verdict{invalidRequest("Duplicate resource.")}
		default:
			if denied := c.requireConfig(acl.AlterConfigs, r.ConfigResource); denied != nil {
				verdicts[i] = &verdict{denied}
				continue
			}
			left.Resources = append(left.Resources, *in)
		}
	}
	answer := func(changed []kmsg.IncrementalAlterConfigsResponseResource, err error) kmsg.Response {
		return h.incrementalResponse(c, request, verdicts, changed, err)
	}
	switch {
	case len(left.Resources) == 0:
		return Respond(answer(nil, nil))
	case hasUnknownOperation(left.Resources):
		return Respond(answer(nil, &metadata.Error{Code: kerr.UnknownServerError.Code}))
	}
	return c.async(func() kmsg.Response {
		response, err := h.do(c, defaultTimeoutMs, metadata.IncrementalAlterConfigs(&left))
		if err != nil {
			return answer(nil, err)
		}
		return answer(response.(*kmsg.IncrementalAlterConfigsResponse).Resources, nil)
	})
}

func (h *Handlers) alterConfigsOfCluster(c *Context, request *kmsg.AlterConfigsRequest) Reply {
	named := make(map[metadata.ConfigResource]int, len(request.Resources))
	for i := range request.Resources {
		named[metadata.ConfigResource{Type: metadata.ResourceType(request.Resources[i].ResourceType), Name: request.Resources[i].ResourceName}]++
	}
	verdicts := make([]*verdict, len(request.Resources))
	left := *request
	left.Resources = nil
	for i := range request.Resources {
		r := alteredResource{ConfigResource: metadata.ConfigResource{Type: metadata.ResourceType(request.Resources[i].ResourceType), Name: request.Resources[i].ResourceName}}
		switch {
		case !r.known():
			verdicts[i] = &verdict{&metadata.Error{Code: kerr.UnsupportedVersion.Code, Message: fmt.Sprintf("Unknown resource type %d.", int8(r.Type))}}
		case named[r.ConfigResource] > 1:
			verdicts[i] = &verdict{invalidRequest("Duplicate resource.")}
		default:
			if denied := c.requireConfig(acl.AlterConfigs, r.ConfigResource); denied != nil {
				verdicts[i] = &verdict{denied}
				continue
			}
			left.Resources = append(left.Resources, request.Resources[i])
		}
	}
	answer := func(changed []kmsg.AlterConfigsResponseResource, err error) kmsg.Response {
		return h.alterResponse(c, request, verdicts, changed, err)
	}
	if len(left.Resources) == 0 {
		return Respond(answer(nil, nil))
	}
	return c.async(func() kmsg.Response {
		response, err := h.do(c, defaultTimeoutMs, metadata.AlterConfigs(&left))
		if err != nil {
			return answer(nil, err)
		}
		return answer(response.(*kmsg.AlterConfigsResponse).Resources, nil)
	})
}

// known reports whether resources of that type exist.
func (r *alteredResource) known() bool {
	switch r.Type {
	case metadata.TopicResource, metadata.BrokerResource, metadata.BrokerLoggerResource, metadata.ClientMetricsResource, metadata.GroupResource:
		return true
	}
	return false
}
