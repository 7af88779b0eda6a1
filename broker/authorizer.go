package broker

import (
	"sluice/broker/internal/node/lifecycle"
	"sluice/broker/internal/security/audit"
	"sluice/broker/internal/security/authz"
	"sluice/internal/acl"
	"sluice/internal/clock"
	"sluice/replication/metadata"
)

// openAuthorizer creates the audit log and the authorizer, if they are configured.
func (b *Broker) openAuthorizer() {
	if b.static.AuditEnabled() {
		b.audit = audit.New(b.log, clock.System())
		b.closers = append(b.closers, b.audit.Close)
	}
	if b.static.AuthorizerClassName != "" {
		b.authorizer = authz.New(b.static.ACLPolicy(), b.audit)
	}
}

func (b *Broker) currentACLs() *acl.Index { return b.controller.Image().ACLIndex() }

// loadACLsWhenCaughtUp keeps a controller from enforcing the stale ACLs that it read from disk.
func (b *Broker) loadACLsWhenCaughtUp(registration *lifecycle.Controller) {
	if b.authorizer == nil {
		return
	}
	b.controller.Subscribe(func(d *metadata.Delta) {
		if !b.authorizer.Loaded() && registration.CaughtUp(d.Next) {
			b.authorizer.Load(b.currentACLs)
		}
	})
}
