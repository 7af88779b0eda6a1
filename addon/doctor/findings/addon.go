package findings

import (
	"sluice/broker/addon"
	"sluice/broker/metrics"
	"sluice/broker/service"
	"sluice/internal/clock"
)

// Parts returns what a node runs for the metric sluice_findings.
func Parts(n addon.Node) addon.Parts {
	e := &Evaluator{Image: n.Host().Image, Clock: clock.System()}
	return addon.Parts{
		Open: func(b *addon.Broker) error {
			e.Controller = b.Channel
			e.Brokers = b.Connect("findings")
			return nil
		},
		Services: func() []service.Service {
			return []service.Service{{Name: "findings", Where: service.OneBroker, Clock: e.Clock, Delay: delay, Step: e.Step, End: e.End}}
		},
		Metrics: func(s *metrics.State) { s.Findings = e.Metrics },
	}
}
