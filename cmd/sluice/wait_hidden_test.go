package main

import (
	"strings"
	"testing"

	"sluice/broker"
	"sluice/broker/brokertest"
	"sluice/broker/config"
	"sluice/client/access"
	"sluice/internal/auth/acl"
)

func TestWaitInSync_NamesHiddenTopics(t *testing.T) {
	w := brokertest.StartOnLoopback(t, 1, broker.Config{
		Overrides: map[string]string{"authorizer.class.name": config.StandardAuthorizer, "allow.everyone.if.no.acl.found": "true"},
	})
	warnings := func() string {
		var stdout, stderr strings.Builder
		cmd := newRootCommand()
		cmd.SetArgs([]string{"wait", "--in-sync", "-b", w.Nodes[0].Address()})
		cmd.SetOut(&stdout)
		cmd.SetErr(&stderr)
		w.Must(cmd.ExecuteContext(t.Context()))
		return stderr.String()
	}
	w.CreateTopic("secret", 1)
	if got := warnings(); got != "" {
		t.Errorf("with all rights: %s", got)
	}
	only := acl.Binding{Type: acl.Topic, Pattern: acl.Literal, Name: "secret", Principal: "User:other", Host: "*", Operation: acl.Read, Permission: acl.Allow}
	w.Must(access.CreateACLs(t.Context(), w.Kafka, []acl.Binding{only}))
	if got := warnings(); !strings.Contains(got, "secret") {
		t.Errorf("with a hidden topic: %q", got)
	}
}
