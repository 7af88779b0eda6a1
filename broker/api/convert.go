package api

// This file holds the small conversions and types that several handlers share.

import (
	"fmt"
	"net"

	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/broker/api/pipeline"
	"sluice/internal/auth/acl"
	"sluice/protocol/uuid"
	"sluice/replication/metadata"
)

// clientHost formats a client's address as Kafka does.
func clientHost(a net.Addr) string {
	if a == nil {
		return "/"
	}
	host, _, err := net.SplitHostPort(a.String())
	if err != nil {
		host = a.String()
	}
	return "/" + host
}

func invalidRequest(format string, args ...any) *metadata.Error {
	return &metadata.Error{Code: kerr.InvalidRequest.Code, Message: fmt.Sprintf(format, args...)}
}

// hasUnknown reports whether a field has the value UNKNOWN, for which Kafka rejects the request as
// malformed. It treats other undefined values as invalid entries.
func hasUnknown(t acl.ResourceType, pattern acl.PatternType, op acl.Operation, permission acl.Permission) bool {
	return t == 0 || pattern == 0 || op == 0 || permission == 0
}

func unknownACLElement(c *pipeline.Context) pipeline.Reply {
	return pipeline.Unreadable("malformed %s request: it contains UNKNOWN elements", c.Row().Name)
}

// topicLayout returns a topic's ID and partition count, or zeros if it does not exist.
func (h *Handlers) topicLayout(name string) (uuid.UUID, int32) {
	if t, ok := h.Controller.Image().Topic(name); ok {
		return t.ID, int32(len(t.Partitions))
	}
	return uuid.Zero, 0
}
