package adminport

import (
	"context"
	"testing"
	"time"

	"sluice/broker"
	"sluice/cmd/sluice/internal/cli/connect"
)

func TestCheckDefaults_RefusesTwoBrokers(t *testing.T) {
	start := func() *broker.Broker {
		b, err := broker.Start(t.Context(), broker.Config{Dev: true, Ephemeral: true, Listen: "127.0.0.1:0", Admin: "127.0.0.1:0"})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = b.Stop(context.Background()) })
		return b
	}
	a, b := start(), start()
	f := Flags{Flags: connect.Flags{Timeout: time.Minute}}
	for seed, allowed := range map[string]bool{a.Address(): true, b.Address(): false} {
		if err := f.checkDefaults(t.Context(), connect.Target{Seeds: []string{seed}}, a.AdminAddress()); (err == nil) != allowed {
			t.Errorf("bootstrap server %s: %v", seed, err)
		}
	}
}
