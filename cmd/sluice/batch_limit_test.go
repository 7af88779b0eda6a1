package main

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"sluice/broker"
	"sluice/broker/brokertest"
	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/cmd/sluice/internal/command/record"
)

// A producer without DESCRIBE_CONFIGS must not fill the audit log with denials.
func TestLargestBatch(t *testing.T) {
	t.Parallel()
	check := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	core, logs := observer.New(zap.InfoLevel)
	b := brokertest.StartOnLoopback(t, 1, broker.Config{
		Log:   zap.New(core),
		Users: []broker.User{{Name: "admin", Password: "secret"}, {Name: "shop", Password: "secret"}},
		Overrides: map[string]string{
			"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
			"super.users":           "User:admin", "message.max.bytes": "3000",
		},
	}).Nodes[0]
	login := func(user string) *connect.Client {
		auth := plain.Auth{User: user, Pass: "secret"}
		c, err := connect.Target{Seeds: []string{b.Address()}}.Client(time.Minute, kgo.SASL(auth.AsMechanism()))
		check(c, err)
		t.Cleanup(c.Close)
		return c
	}
	admin, shop := login("admin"), login("shop")
	check(admin.Admin.CreateTopic(t.Context(), 1, 1, map[string]*string{"max.message.bytes": new("2000")}, "orders"))
	check(admin.Admin.CreateACLs(t.Context(), kadm.NewACLs().Allow("User:shop").AllowHosts().Topics("orders").
		ResourcePatternType(kadm.ACLPatternLiteral).Operations(kadm.OpWrite)))

	for _, test := range []struct {
		name   string
		client *connect.Client
		topic  string
		want   int32
	}{
		{"the topic's limit", admin, "orders", 2000},
		{"a missing topic", admin, "missing", 3000},
		{"WRITE only", shop, "orders", 1048588}, // Kafka's default
	} {
		if _, got := record.DescribeTarget(t.Context(), test.client, test.topic); got != test.want {
			t.Errorf("%s: got %d, want %d", test.name, got, test.want)
		}
	}
	if denials := logs.FilterMessage("access denied").All(); len(denials) > 0 {
		t.Errorf("the audit log has denials: %v", denials)
	}
}
