package api

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/api/pipeline"
	"sluice/internal/auth/acl"
	"sluice/replication/metadata"
)

// The controller side of altering configs: it applies its own log levels and runs the rest as one
// operation. The forwarding broker has already done the broker-side validation. Both sides build their
// response here.

func (h *Handlers) alterOnController(c *pipeline.Context, a *alteration) pipeline.Reply {
	named := a.mentions()
	verdicts := make([]*verdict, len(a.resources))
	for i := range a.resources {
		switch r := &a.resources[i]; {
		case r.Type == metadata.BrokerLoggerResource && a.incremental:
			verdicts[i] = &verdict{h.alterLoggers(c, acl.ClusterAction, r, a.validateOnly)}
		case !r.known():
			verdicts[i] = &verdict{&metadata.Error{Code: kerr.UnsupportedVersion.Code, Message: fmt.Sprintf("Unknown resource type %d.", int8(r.Type))}}
		case named[r.ConfigResource] > 1:
			verdicts[i] = &verdict{invalidRequest("Duplicate resource.")}
		default:
			denied := cmp.Or(c.RequireConfig(acl.AlterConfigs, r.ConfigResource), r.authorizeMirrors(c), h.authorizeDeadLetters(c, r))
			if denied != nil {
				verdicts[i] = &verdict{denied}
			}
		}
	}
	return a.finish(c, verdicts, func(_ kmsg.Request, op metadata.Op) (kmsg.Response, error) { return h.do(c, defaultTimeoutMs, op) })
}

// finish has the controller change the resources that have no verdict, if any, and responds.
func (a *alteration) finish(c *pipeline.Context, verdicts []*verdict, change func(kmsg.Request, metadata.Op) (kmsg.Response, error)) pipeline.Reply {
	switch left := undecided(a.resources, verdicts); {
	case len(left) == 0:
		return pipeline.Respond(a.response(c, verdicts, nil, nil))
	case slices.ContainsFunc(left, alteredResource.hasUnknownOperation): // as in Kafka, it fails them all
		return pipeline.Respond(a.response(c, verdicts, nil, &metadata.Error{Code: kerr.UnknownServerError.Code}))
	}
	request, op := a.remainder(verdicts)
	return c.Async(func() kmsg.Response {
		changed, err := change(request, op)
		return a.response(c, verdicts, changed, err)
	})
}

func (r alteredResource) hasUnknownOperation() bool {
	return slices.ContainsFunc(r.edits, func(e configEdit) bool {
		return e.op < kmsg.IncrementalAlterConfigOpSet || e.op > kmsg.IncrementalAlterConfigOpSubtract
	})
}

// alterResult has the fields of a resource in the responses of both APIs.
type alterResult = kmsg.IncrementalAlterConfigsResponseResource

// response merges the local verdicts with the controller's response or error.
func (a *alteration) response(c *pipeline.Context, verdicts []*verdict, fromController kmsg.Response, err error) kmsg.Response {
	var changed, results []alterResult
	if err == nil {
		changed = alterResultsOf(fromController)
	}
	for i, v := range verdicts {
		out := alterResult{ResourceType: kmsg.ConfigResourceType(a.resources[i].Type), ResourceName: a.resources[i].Name}
		switch {
		case v != nil:
			out.ErrorCode, out.ErrorMessage = v.answer()
		case err != nil:
			out.ErrorCode, out.ErrorMessage = c.ErrorFor(err)
		case len(changed) > 0: // the controller's results are in request order
			out, changed = changed[0], changed[1:]
		default:
			out.ErrorCode, out.ErrorMessage = c.ErrorFor(errors.New("the controller's response is missing a resource"))
		}
		results = append(results, out)
	}
	if a.incremental {
		return &kmsg.IncrementalAlterConfigsResponse{Resources: results}
	}
	response := kmsg.NewPtrAlterConfigsResponse()
	for _, r := range results {
		response.Resources = append(response.Resources, kmsg.AlterConfigsResponseResource(r))
	}
	return response
}

func alterResultsOf(response kmsg.Response) (results []alterResult) {
	switch response := response.(type) {
	case *kmsg.IncrementalAlterConfigsResponse:
		return response.Resources
	case *kmsg.AlterConfigsResponse:
		for _, r := range response.Resources {
			results = append(results, alterResult(r))
		}
	}
	return results
}

// known reports whether resources of that type exist.
func (r *alteredResource) known() bool {
	switch r.Type {
	case metadata.TopicResource, metadata.BrokerResource, metadata.BrokerLoggerResource, metadata.ClientMetricsResource, metadata.GroupResource:
		return true
	}
	return false
}
