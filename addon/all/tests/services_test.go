package tests

import (
	"encoding/json"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"testing"

	"sluice/addon/doctor/health"
	"sluice/broker/assembly/broker"
	"sluice/broker/brokertest"
	"sluice/protocol/ext/report"
)

// runners returns the brokers, among those given, on which each background service works.
func runners(c *brokertest.Cluster, brokers ...int32) map[string][]int32 {
	all := map[string][]int32{}
	for _, id := range brokers {
		reading := health.Reading{Configs: true}
		b, _ := health.ReadBroker(c.Context(), c.Kafka.Broker(int(id)), id, reading) // a broker that fails is missed
		var services []report.Service
		_ = json.Unmarshal([]byte(b.Configs[report.OfServices.Name()]), &services)
		for _, s := range services {
			if s.Error == "" {
				all[s.Name] = append(all[s.Name], id)
			}
		}
	}
	return all
}

// TestServices_HandOver checks for every service at once that it runs on all brokers or on exactly one, and
// that it follows a stop, a return and an isolation of that one.
func TestServices_HandOver(t *testing.T) {
	t.Parallel()
	settings := broker.Config{
		TieredStorage: "file:///" + filepath.ToSlash(t.TempDir()),
		Overrides:     map[string]string{"sluice.balance.enable": "true", "sluice.tiered.state.interval.ms": "1000"},
	}
	brokertest.RunWith(t, 3, settings, func(c *brokertest.Cluster) {
		c.CreateTopic("orders", 1, "remote.storage.enable=true")
		placed := []string{report.BackupService, report.BalancerService, "findings"}
		names := slices.Collect(maps.Keys(runners(c, 1)))
		c.Contains(names, "tiering")
		expect := func(brokers ...int32) {
			want := map[string][]int32{}
			for _, name := range names {
				want[name] = brokers
			}
			for _, name := range placed {
				want[name] = brokers[:1]
			}
			c.Eventually(fmt.Sprint(want), func() bool { return maps.EqualFunc(runners(c, brokers...), want, slices.Equal) })
		}
		expect(1, 2, 3)
		c.Must(c.Controls.StopNode(c.Context(), 1))
		expect(2, 3)
		c.Must(c.Controls.StartNode(c.Context(), 1))
		expect(1, 2, 3)
		c.Must(c.Controls.IsolateNode(c.Context(), 1))
		expect(2, 3)
		c.Must(c.Controls.HealNode(c.Context(), 1))
		expect(1, 2, 3)
	})
}
