package api

// DescribeAcls (key 29): the ACLs that match a filter, from this node's metadata.
//
// Versions 1–3: 2 is flexible; 3 adds the USER resource type.

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/api/pipeline"
	"sluice/internal/auth/acl"
)

func (h *Handlers) describeACLs(c *pipeline.Context, request *kmsg.DescribeACLsRequest) pipeline.Reply {
	filter := acl.FromDescribeRequest(request)
	if hasUnknown(filter.Type, filter.Pattern, filter.Operation, filter.Permission) {
		return unknownACLElement(c)
	}
	if h.Authorizer == nil {
		return pipeline.Respond(pipeline.Failed(request, kerr.SecurityDisabled.Code, new("No Authorizer is configured on the broker")))
	}
	return pipeline.Respond(&kmsg.DescribeACLsResponse{ErrorMessage: new(""), Resources: acl.Described(h.Controller.Image().ACLs(filter))})
}
