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
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/replication/metadata"
)

func (h *Handlers) incrementalAlterConfigs(c *Context, request *kmsg.IncrementalAlterConfigsRequest) Reply {
	a := alteration{incremental: true, validateOnly: request.ValidateOnly}
	for _, in := range request.Resources {
		r := alteredResource{ConfigResource: metadata.ConfigResource{Type: metadata.ResourceType(in.ResourceType), Name: in.ResourceName}}
		for _, e := range in.Configs {
			r.edits = append(r.edits, configEdit{name: e.Name, op: e.Op, value: e.Value})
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
	answer := func(changed []kmsg.IncrementalAlterConfigsResponseResource, err error) kmsg.Response {
		return h.incrementalResponse(c, request, verdicts, changed, err)
	}
	if len(left.Resources) == 0 {
		return Respond(answer(nil, nil))
	}
	if hasUnknownOperation(left.Resources) {
		return Respond(answer(nil, &metadata.Error{Code: kerr.UnknownServerError.Code}))
	}
	return c.async(func() kmsg.Response {
		response, err := h.pass(c, &left)
		if err != nil {
			return answer(nil, err)
		}
		return answer(response.(*kmsg.IncrementalAlterConfigsResponse).Resources, nil)
	})
}

// hasUnknownOperation reports whether any edit has an unknown operation, which fails the whole
// request in Kafka.
func hasUnknownOperation(resources []kmsg.IncrementalAlterConfigsRequestResource) bool {
	for i := range resources {
		for _, c := range resources[i].Configs {
			if c.Op < kmsg.IncrementalAlterConfigOpSet || c.Op > kmsg.IncrementalAlterConfigOpSubtract {
				return true
			}
		}
	}
	return false
}

// incrementalResponse merges the local verdicts with the controller's results or error.
func (h *Handlers) incrementalResponse(c *Context, request *kmsg.IncrementalAlterConfigsRequest, verdicts []*verdict, changed []kmsg.IncrementalAlterConfigsResponseResource, err error) kmsg.Response {
	response := kmsg.NewPtrIncrementalAlterConfigsResponse()
	for i, v := range verdicts {
		out := kmsg.NewIncrementalAlterConfigsResponseResource()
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
