package doctor

import (
	"context"
	"testing"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"sluice/broker"
	"sluice/cmd/sluice/internal/cli/connect"
)

func TestDoctor_LeavesOnlyTheRealReasonInTheBrokersLog(t *testing.T) {
	core, logs := observer.New(zap.WarnLevel)
	b, err := broker.Start(t.Context(), broker.Config{
		Dev: true, Ephemeral: true, Listen: "127.0.0.1:0", Log: zap.New(core), Users: []broker.User{{Name: "alice", Password: "secret"}},
		Overrides: map[string]string{"sasl.enabled.mechanisms": "SCRAM-SHA-256", "sasl.mechanism.inter.broker.protocol": "SCRAM-SHA-256"},
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = b.Stop(context.Background()) })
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
