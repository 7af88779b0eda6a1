package api

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/internal/auth/acl"
	"sluice/replication/metadata"
)

// auditChange records an administrative change that writes no metadata record.
func (c *Context) auditChange(t acl.ResourceType, name, format string, args ...any) {
	if c.handlers != nil && c.handlers.Audit != nil {
		c.handlers.Audit.Change(c.actor(), t.String()+":"+name, fmt.Sprintf(format, args...))
	}
}

// doAudited runs a controller operation and records its changes. The administrative APIs are those
// that brokers forward; the others, such as heartbeats, are routine traffic between nodes.
func (h *Handlers) doAudited(ctx context.Context, c *Context, op metadata.Op) (kmsg.Response, error) {
	if h.Audit == nil || !c.row.fromEnvelope {
		return h.Controller.Do(ctx, op)
	}
	audited := h.Audit.Operation(c.actor(), h.Controller.Image)
	response, err := h.Controller.Do(ctx, audited.Observe(op))
	audited.Finish(err == nil)
	return response, err
}

// auditVoterChange records a successful change to the quorum's voters.
func (c *Context) auditVoterChange(request kmsg.Request, response kmsg.Response) {
	switch r := request.(type) {
	case *kmsg.AddRaftVoterRequest:
		if response.(*kmsg.AddRaftVoterResponse).ErrorCode == 0 {
			c.auditChange(acl.Cluster, acl.ClusterName, "added voter %d", r.VoterID)
		}
	case *kmsg.RemoveRaftVoterRequest:
		if response.(*kmsg.RemoveRaftVoterResponse).ErrorCode == 0 {
			c.auditChange(acl.Cluster, acl.ClusterName, "removed voter %d", r.VoterID)
		}
	}
}
