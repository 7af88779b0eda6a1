package adminport

import (
	"testing"
	"time"

	"sluice/broker"
	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/internal/brokertest"
)

func TestCheckDefaults_RefusesTwoBrokers(t *testing.T) {
	start := func() *broker.Broker {
		return brokertest.StartOnLoopback(t, 1, broker.Config{Admin: "127.0.0.1:0"}).Nodes[0]
	}
	a, b := start(), start()
	f := Flags{Flags: connect.Flags{Timeout: time.Minute}}
	for seed, allowed := range map[string]bool{a.Address(): true, b.Address(): false} {
		if err := f.checkDefaults(t.Context(), connect.Target{Seeds: []string{seed}}, a.AdminAddress()); (err == nil) != allowed {
			t.Errorf("bootstrap server %s: %v", seed, err)
		}
	}
}
