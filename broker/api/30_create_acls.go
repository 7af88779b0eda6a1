package api

// CreateAcls (key 30): adds ACLs. Each entry succeeds or fails on its own, except that a filter-only
// value (ANY, MATCH) fails the whole request with UNKNOWN_SERVER_ERROR, as in Kafka.
//
// Versions 1–3: 2 is flexible; 3 adds the USER resource type.

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/api/pipeline"
	"sluice/internal/auth/acl"
	"sluice/replication/metadata"
)

var errNoAuthorizer = &metadata.Error{Code: kerr.SecurityDisabled.Code, Message: "No Authorizer is configured."}

func (h *Handlers) createACLs(c *pipeline.Context, request *kmsg.CreateACLsRequest) pipeline.Reply {
	filterOnly := false
	for _, creation := range request.Creations {
		b := acl.FromCreation(creation)
		if hasUnknown(b.Type, b.Pattern, b.Operation, b.Permission) {
			return unknownACLElement(c)
		}
		filterOnly = filterOnly || b.Type == acl.AnyResource || b.Pattern == acl.AnyPattern || b.Pattern == acl.Match ||
			b.Operation == acl.AnyOperation || b.Permission == acl.AnyPermission
	}
	switch {
	case c.Authorizer() == nil:
		return pipeline.Respond(c.Failed(request, errNoAuthorizer))
	case filterOnly:
		return pipeline.Respond(createACLsFailed(request, kerr.UnknownServerError.Code, nil))
	}
	return h.change(c, request, defaultTimeoutMs, metadata.CreateACLs(request))
}

func createACLsFailed(request kmsg.Request, code int16, message *string) kmsg.Response {
	result := []kmsg.CreateACLsResponseResult{{ErrorCode: code, ErrorMessage: message}}
	return &kmsg.CreateACLsResponse{Results: slices.Repeat(result, len(request.(*kmsg.CreateACLsRequest).Creations))}
}
