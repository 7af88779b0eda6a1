package api

// DeleteAcls (key 31): removes the ACLs that match any of several filters, and returns them.
//
// Versions 1–3: 2 is flexible; 3 adds the USER resource type.

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/api/pipeline"
	"sluice/internal/auth/acl"
	"sluice/replication/metadata"
)

func (h *Handlers) deleteACLs(c *pipeline.Context, request *kmsg.DeleteACLsRequest) pipeline.Reply {
	for _, filter := range request.Filters {
		if f := acl.FromDeleteFilter(filter); hasUnknown(f.Type, f.Pattern, f.Operation, f.Permission) {
			return unknownACLElement(c)
		}
	}
	if c.Authorizer() == nil {
		return pipeline.Respond(c.Failed(request, errNoAuthorizer))
	}
	return h.change(c, request, defaultTimeoutMs, metadata.DeleteACLs(request))
}

func deleteACLsFailed(request kmsg.Request, code int16, message *string) kmsg.Response {
	result := []kmsg.DeleteACLsResponseResult{{ErrorCode: code, ErrorMessage: message}}
	return &kmsg.DeleteACLsResponse{Results: slices.Repeat(result, len(request.(*kmsg.DeleteACLsRequest).Filters))}
}
