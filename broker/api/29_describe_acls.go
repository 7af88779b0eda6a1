package api

// DescribeAcls (key 29): the ACLs that match a filter, from this node's metadata.
//
// Versions 1–3: 2 is flexible; 3 adds the USER resource type.

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/internal/acl"
)

func (h *Handlers) describeACLs(c *Context, request *kmsg.DescribeACLsRequest) Reply {
	filter := acl.FromDescribeRequest(request)
	if hasUnknown(filter.Type, filter.Pattern, filter.Operation, filter.Permission) {
		return unknownACLElement(c)
	}
	if h.Authorizer == nil {
		return Respond(failed(request, kerr.SecurityDisabled.Code, new("No Authorizer is configured on the broker")))
	}
	return Respond(&kmsg.DescribeACLsResponse{ErrorMessage: new(""), Resources: acl.Described(h.Controller.Image().ACLs(filter))})
}

// hasUnknown reports whether a field has the value UNKNOWN, for which Kafka rejects the request as
// malformed. It treats other undefined values as invalid entries.
func hasUnknown(t acl.ResourceType, pattern acl.PatternType, op acl.Operation, permission acl.Permission) bool {
	return t == 0 || pattern == 0 || op == 0 || permission == 0
}

func unknownACLElement(c *Context) Reply {
	return unreadable("malformed %s request: it contains UNKNOWN elements", c.row.name)
}
