package balancer

import (
	"sluice/broker/addon"
	"sluice/broker/metrics"
	"sluice/broker/service"
	"sluice/internal/clock"
	"sluice/protocol/ext/report"
	"sluice/replication/balance"
	"sluice/replication/metadata"
)

// Definition is the add-on for automatic balancing.
var Definition = addon.Definition{Name: "balancer", Parts: partsOf}

func partsOf(node addon.Node) addon.Parts {
	host := node.Host()
	var b *Balancer // set by Open, which precedes the other functions
	return addon.Parts{
		Open: func(broker *addon.Broker) error {
			env := host.Environment()
			b = New(Options{
				NodeID: int32(env.ID), Config: host.Config, Image: host.Image,
				Controller: broker.Channel, Brokers: broker.Connect("balancer"), Log: env.Log.Named("balancer"),
			})
			return nil
		},
		Apply: func(d *metadata.Delta) { b.Apply(d.Next) },
		Services: func() []service.Service {
			// It uses the system's clock, because advancing a test's clock must not make a broker gone.
			return []service.Service{{Name: report.BalancerService, Where: service.OneBroker, If: b.Needed, Clock: clock.System(), Step: b.Step, End: b.EndTurn}}
		},
		Reports: report.Table{balance.StatusReport.From(func() balance.Status { return b.Status() })},
		Metrics: func(s *metrics.State) { s.Balancer = b.Metrics },
	}
}
