package doctor

import (
	"strings"
	"testing"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"sluice/broker"
	"sluice/broker/brokertest"
	"sluice/broker/config"
	"sluice/client/access"
	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/internal/auth/acl"
)

func TestDoctor_LeavesOnlyTheRealReasonInTheBrokersLog(t *testing.T) {
	core, logs := observer.New(zap.WarnLevel)
	b := brokertest.StartOnLoopback(t, 1, broker.Config{
		Log: zap.New(core), Users: []broker.User{{Name: "alice", Password: "secret"}},
		Overrides: map[string]string{"sasl.enabled.mechanisms": "SCRAM-SHA-256", "sasl.mechanism.inter.broker.protocol": "SCRAM-SHA-256"},
	}).Nodes[0]
	security := connect.Security{Mechanism: "SCRAM-SHA-256", User: "alice", Password: "wrong"}
	_, report := codes(t, connect.Target{Seeds: []string{b.Address()}, Security: security}, step)
	failures := logs.FilterMessage("login failed").All()
	if len(failures) == 0 {
		t.Fatalf("the broker logged no failed login\n%s", report)
	}
	for _, failure := range failures {
		if reason := failure.ContextMap()["reason"]; reason != "wrong password" {
			t.Errorf("the broker logged the reason %q", reason)
		}
	}
}

func TestDoctor_SaysWhatTheUserMayNotCheck(t *testing.T) {
	b := brokertest.StartOnLoopback(t, 1, broker.Config{
		Users:     []broker.User{{Name: "admin", Password: "secret"}, {Name: "alice", Password: "secret"}},
		Overrides: map[string]string{"authorizer.class.name": config.StandardAuthorizer, "super.users": "User:admin"},
	}).Nodes[0]
	for user, want := range map[string]bool{"admin": false, "alice": true} {
		security := connect.Security{Mechanism: "SCRAM-SHA-256", User: user, Password: "secret"}
		_, report := codes(t, connect.Target{Seeds: []string{b.Address()}, Security: security}, step)
		if strings.Contains(report, "needs DescribeConfigs") != want {
			t.Errorf("the report for %s is:\n%s", user, report)
		}
	}
}

func TestDoctor_SaysThatTopicsAreHidden(t *testing.T) {
	w := brokertest.StartOnLoopback(t, 1, broker.Config{
		Overrides: map[string]string{"authorizer.class.name": config.StandardAuthorizer, "allow.everyone.if.no.acl.found": "true"},
	})
	w.CreateTopic("secret", 1)
	target := connect.Target{Seeds: []string{w.Nodes[0].Address()}}
	if _, report := codes(t, target, step); strings.Contains(report, "may not describe") {
		t.Errorf("with all rights, the report is:\n%s", report)
	}
	only := acl.Binding{Type: acl.Topic, Pattern: acl.Literal, Name: "secret", Principal: "User:other", Host: "*", Operation: acl.Read, Permission: acl.Allow}
	w.Must(access.CreateACLs(t.Context(), w.Kafka, []acl.Binding{only}))
	if _, report := codes(t, target, step); !strings.Contains(report, "may not describe") {
		t.Errorf("with a hidden topic, the report is:\n%s", report)
	}
}
