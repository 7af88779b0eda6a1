package authz

import (
	"context"
	"errors"
	"testing"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"sluice/broker/security/audit"
	"sluice/internal/auth/acl"
	"sluice/internal/clock"
)

var (
	root   = acl.Subject{Principal: acl.UserNamed("root")}
	alice  = acl.Subject{Principal: acl.UserNamed("alice")}
	writeT = acl.Write.On(acl.Topic, "t")
	policy = acl.Policy{SuperUsers: []acl.Principal{root.Principal}}
)

func noACLs() *acl.Index { return new(acl.Index) }

func aliceMayWrite() *acl.Index {
	return new(acl.Index{}.With(acl.Binding{
		Type: acl.Topic, Pattern: acl.Literal, Name: "t", Principal: "User:alice", Host: "*", Operation: acl.Write, Permission: acl.Allow,
	}))
}

func TestNilAuthorizer_AllowsEverything(t *testing.T) {
	var a *Authorizer
	a.Load(noACLs)
	if !a.Loaded() || a.AwaitLoaded(t.Context()) != nil || !a.MayWriteSomeTopic(alice) {
		t.Error("a nil Authorizer restricts something")
	}
	if d := a.Authorize(audit.Actor{Principal: alice.Principal}, writeT); !d.Allowed || d.Reason != acl.NoAuthorizer {
		t.Errorf("got %+v", d)
	}
}

// allow.everyone.if.no.acl.found must not apply to ACLs that are merely unread.
func TestBeforeLoad_AllowsOnlySuperUsers(t *testing.T) {
	a := New(acl.Policy{SuperUsers: policy.SuperUsers, AllowIfNoACL: true}, nil)
	if d := a.Decide(alice, writeT); d.Allowed || d.Reason != acl.NotLoaded || a.MayWriteSomeTopic(alice) {
		t.Errorf("alice: %+v", d)
	}
	if d := a.Decide(root, writeT); !d.Allowed || d.Reason != acl.SuperUser || !a.MayWriteSomeTopic(root) {
		t.Errorf("root: %+v", d)
	}
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	if err := a.AwaitLoaded(ended); a.Loaded() || !errors.Is(err, context.Canceled) {
		t.Errorf("loaded %v, error %v", a.Loaded(), err)
	}

	waited := make(chan error)
	go func() { waited <- a.AwaitLoaded(t.Context()) }()
	a.Load(noACLs)
	if err := <-waited; err != nil || !a.Decide(alice, writeT).Allowed {
		t.Errorf("after Load: %v, %+v", err, a.Decide(alice, writeT))
	}
}

func TestDecide_FollowsTheFirstSourceOfACLs(t *testing.T) {
	a, current := New(policy, nil), noACLs()
	a.Load(func() *acl.Index { return current })
	a.Load(aliceMayWrite)
	if a.Decide(alice, writeT).Allowed || a.MayWriteSomeTopic(alice) {
		t.Error("allowed without an ACL")
	}
	current = aliceMayWrite()
	if !a.Decide(alice, writeT).Allowed || !a.MayWriteSomeTopic(alice) {
		t.Error("denied despite a new ACL")
	}
}

func TestAuthorize_AuditsOnlyDenials(t *testing.T) {
	core, lines := observer.New(zap.InfoLevel)
	log := audit.New(zap.New(core), clock.System())
	defer func() { _ = log.Close() }()
	a := New(policy, log)
	a.Load(aliceMayWrite)

	a.Authorize(audit.Actor{Principal: alice.Principal}, writeT)
	a.Decide(alice, acl.Delete.On(acl.Topic, "t"))
	a.Authorize(audit.Actor{Principal: alice.Principal}, acl.Read.On(acl.Topic, "t"))
	if all := lines.All(); len(all) != 1 || all[0].Message != "access denied" || all[0].ContextMap()["operation"] != "READ" {
		t.Errorf("the audit log has %v", all)
	}
}
