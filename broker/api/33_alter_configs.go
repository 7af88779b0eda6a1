package api

// AlterConfigs (key 33): replaces all configs of a resource by those of the request. Clients use
// IncrementalAlterConfigs where they can.
//
// Versions 0–2: 1 as 0; 2 is flexible.
//
// As in Kafka, each resource changes atomically and independently of the others.

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/replication/metadata"
)

func (h *Handlers) alterConfigs(c *Context, request *kmsg.AlterConfigsRequest) Reply {
	a := alteration{validateOnly: request.ValidateOnly}
	for _, in := range request.Resources {
		r := alteredResource{ConfigResource: metadata.ConfigResource{Type: metadata.ResourceType(in.ResourceType), Name: in.ResourceName}}
		for _, e := range in.Configs {
			r.edits = append(r.edits, configEdit{name: e.Name, value: e.Value})
		}
		a.resources = append(a.resources, r)
	}
	verdicts := h.preprocess(c, &a)

	left := *request
	left.Resources = nil
	for i, v := range verdicts {
		if v == nil {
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
		response, err := h.pass(c, &left)
		if err != nil {
			return answer(nil, err)
		}
		return answer(response.(*kmsg.AlterConfigsResponse).Resources, nil)
	})
}

// alterResponse merges the local verdicts with the controller's results or error.
func (h *Handlers) alterResponse(c *Context, request *kmsg.AlterConfigsRequest, verdicts []*verdict, changed []kmsg.AlterConfigsResponseResource, err error) kmsg.Response {
	response := kmsg.NewPtrAlterConfigsResponse()
	for i, v := range verdicts {
		out := kmsg.NewAlterConfigsResponseResource()
		out.ResourceType, out.ResourceName = request.Resources[i].ResourceType, request.Resources[i].ResourceName
		switch {
		case v != nil:
			out.ErrorCode, out.ErrorMessage = v.answer()
		case err != nil:
			out.ErrorCode, out.ErrorMessage = c.errorFor(err)
		case len(changed) > 0: // the controller's results are in request order
			out, changed = changed[0], changed[1:]
		default:
			out.ErrorCode, out.ErrorMessage = c.errorFor(errors.New("the controller's response is missing a resource"))
		}
		response.Resources = append(response.Resources, out)
	}
	return response
}
