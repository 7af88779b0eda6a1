package node

import (
	"net/netip"

	"sluice/broker/node/lifecycle"
	"sluice/broker/peer/localclient"
	"sluice/broker/security/audit"
	"sluice/broker/security/authz"
	"sluice/internal/auth/acl"
	"sluice/internal/clock"
	"sluice/replication/metadata"
)

// openAuthorizer creates the audit log and the authorizer, if they are configured.
func (n *Node) openAuthorizer() {
	if n.static.AuditEnabled() {
		n.audit = audit.New(n.log, clock.System())
		n.closers = append(n.closers, n.audit.Close)
	}
	if n.static.AuthorizerClassName != "" {
		n.authorizer = authz.New(n.static.ACLPolicy(), n.audit)
	}
}

func (n *Node) currentACLs() *acl.Index { return n.controller.Image().ACLIndex() }

// loadACLsWhenCaughtUp keeps a controller from enforcing the stale ACLs that it read from disk.
func (n *Node) loadACLsWhenCaughtUp(registration *lifecycle.Controller) {
	if n.authorizer == nil {
		return
	}
	n.controller.Subscribe(func(d *metadata.Delta) {
		if !n.authorizer.Loaded() && registration.CaughtUp(d.Next) {
			n.authorizer.Load(n.currentACLs)
		}
	})
}

// idleGroupDenials counts the DENY ACLs that deny none of this broker's clients, because it reads no groups.
func (n *Node) idleGroupDenials() (count int) {
	if n.authorizer == nil || !n.static.IsBroker || n.static.GroupsClaim() != "" {
		return 0
	}
	denials := acl.Everything()
	denials.Permission = acl.Deny
	for _, b := range n.controller.Image().ACLs(denials) {
		if b.IsForGroup() {
			count++
		}
	}
	return count
}

// SuperUser returns the user as which the node works for its operator: the first of super.users.
// almighty is false if ACLs apply to it, because there is none.
func (n *Node) SuperUser() (user localclient.User, almighty bool) {
	user = localclient.User{Name: "ANONYMOUS", Addr: netip.AddrFrom4([4]byte{127, 0, 0, 1})}
	for _, p := range n.static.ACLPolicy().SuperUsers {
		if p == acl.UserNamed(p.Name) {
			user.Name = p.Name
			return user, true
		}
	}
	return user, n.authorizer == nil
}
