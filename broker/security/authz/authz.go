// Package authz is a node's authorizer. It applies the rules of package acl to the current
// metadata, and audits denials.
//
// An Authorizer is safe for concurrent use, and a repeated check that allows takes no lock. A nil Authorizer
// stands for a node without authorizer.class.name, and allows everything.
package authz

import (
	"context"
	"sync/atomic"

	"sluice/broker/security/audit"
	"sluice/internal/auth/acl"
)

// Authorizer decides what principals may do. Until Load is called it allows only super users.
type Authorizer struct {
	policy acl.Policy
	audit  *audit.Log
	acls   atomic.Pointer[func() *acl.Index] // nil until the first Load, and then constant
	loaded chan struct{}                     // closed once acls is set
}

// New returns an Authorizer that has not loaded its ACLs.
func New(policy acl.Policy, log *audit.Log) *Authorizer {
	policy.Selections = new(selections)
	return &Authorizer{policy: policy, audit: log, loaded: make(chan struct{})}
}

// Load supplies the source of the current ACLs, once the node has caught up with the metadata log.
// Later calls have no effect.
func (a *Authorizer) Load(current func() *acl.Index) {
	if a != nil && a.acls.CompareAndSwap(nil, &current) {
		close(a.loaded)
	}
}

// Policy returns the settings of an Authorizer that is not nil.
func (a *Authorizer) Policy() acl.Policy { return a.policy }

// Loaded reports whether Load has been called.
func (a *Authorizer) Loaded() bool { return a == nil || a.acls.Load() != nil }

// AwaitLoaded waits for Load or for ctx to end.
func (a *Authorizer) AwaitLoaded(ctx context.Context) error {
	if a.Loaded() {
		return nil
	}
	select {
	case <-a.loaded:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Authorize checks an action that the actor requested, and audits a denial.
func (a *Authorizer) Authorize(by audit.Actor, action acl.Action) acl.Decision {
	d := a.Decide(by.Subject(), action)
	if !d.Allowed {
		a.audit.Denied(by, action, d)
	}
	return d
}

// Decide checks an action without auditing, for example to filter a listing.
func (a *Authorizer) Decide(s acl.Subject, action acl.Action) acl.Decision {
	if a == nil {
		return acl.Decision{Allowed: true, Reason: acl.NoAuthorizer}
	}
	if current := a.acls.Load(); current != nil {
		return a.policy.Decide((*current)(), s, action)
	}
	if a.policy.IsSuperUser(s.Principal) {
		return acl.Decision{Allowed: true, Reason: acl.SuperUser}
	}
	return acl.Decision{Reason: acl.NotLoaded}
}

// MayWriteSomeTopic is acl.Policy.MayWriteSomeTopic for the current ACLs.
func (a *Authorizer) MayWriteSomeTopic(s acl.Subject) bool {
	if a == nil || a.policy.IsSuperUser(s.Principal) {
		return true
	}
	current := a.acls.Load()
	return current != nil && a.policy.MayWriteSomeTopic((*current)(), s)
}
