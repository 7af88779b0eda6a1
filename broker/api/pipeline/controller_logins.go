package pipeline

// Controllers vote before they have loaded the ACLs, so they must be each other's super users. One
// that has only CLUSTER_ACTION works as long as some controller stays up, and the mistake shows only
// after all have stopped. A controller therefore checks the logins of those that call it.

import (
	"maps"
	"regexp"
	"strconv"
	"sync"

	"go.uber.org/zap"

	"sluice/internal/auth/acl"
	"sluice/replication/metadata"
)

// callerID finds a node's ID in the client ID of its quorum requests or its pulses.
var callerID = regexp.MustCompile(`^(?:raft-client|broker)-(\d+)`)

// controllerLogins holds what a controller has seen of the others' logins.
type controllerLogins struct {
	mu sync.Mutex
	// unprivileged has a controller from a request as a principal that is no super user here, until
	// one as a super user.
	unprivileged acl.Unprivileged
}

// CheckControllerLogin looks at an authorized request on a controller listener.
func (h *Pipeline) CheckControllerLogin(c *Context) {
	if c.origin != originNetwork || h.Authorizer == nil {
		return
	}
	match := callerID.FindStringSubmatch(c.ClientID)
	if match == nil {
		return
	}
	number, err := strconv.ParseInt(match[1], 10, 32)
	id, subject := int32(number), c.Subject()
	_, isController := h.Controller.Image().Controller(metadata.BrokerID(id))
	decision := h.Authorizer.Decide(subject, acl.ClusterAction.OnCluster())
	if err != nil || !isController || metadata.BrokerID(id) == h.NodeID || !decision.Allowed {
		return
	}
	logins := &h.controllerLogins
	logins.mu.Lock()
	defer logins.mu.Unlock()
	if decision.Reason == acl.SuperUser {
		delete(logins.unprivileged, id)
		return
	}
	if _, known := logins.unprivileged[id]; !known {
		h.Log.Warn("a controller is not a super user; the quorum could elect no leader after all controllers have stopped",
			zap.Int32("controller", id), zap.Stringer("principal", subject.Principal), zap.String("fix", "add the principal to super.users on every controller"))
	}
	logins.unprivileged[id] = subject.Principal.String()
}

// UnprivilegedControllers returns the registered controllers that are no super users here.
func (h *Pipeline) UnprivilegedControllers() acl.Unprivileged {
	logins, image := &h.controllerLogins, h.Controller.Image()
	logins.mu.Lock()
	defer logins.mu.Unlock()
	maps.DeleteFunc(logins.unprivileged, func(id int32, _ string) bool {
		_, registered := image.Controller(metadata.BrokerID(id))
		return !registered
	})
	return maps.Clone(logins.unprivileged)
}
