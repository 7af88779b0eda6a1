package console

import (
	"cmp"
	"context"
	"time"

	"sluice/addon/bucket"
	"sluice/addon/console/call"
	"sluice/addon/console/history"
	"sluice/addon/console/report"
	"sluice/broker/addon"
	coordinator "sluice/broker/coordinator/group"
	"sluice/broker/peer/noderpc"
	"sluice/broker/service"
	"sluice/internal/clock"
)

// Definition is the add-on for the console.
var Definition = addon.Definition{Name: "console", Needs: []string{"bucket", "registry"}, Parts: partsOf, Admin: admin}

// levelOf returns what the console may do on a node. access is sluice.console.access.
func levelOf(access string, dev bool) call.Level {
	level := call.Metadata
	if dev {
		level = call.Write
	}
	return cmp.Or(call.Level(access), level)
}

// partsOf returns what a broker runs for the consoles of all nodes, which their admin ports serve. With
// the console off that is nothing, so the broker serves no other node's either.
func partsOf(n addon.Node) addon.Parts {
	host := n.Host()
	env := host.Environment()
	if levelOf(env.Static.ConsoleAccess, env.Dev) == call.Off {
		return addon.Parts{}
	}
	var past history.Store
	var broker *addon.Broker // set by Open, which precedes the other functions: controllers refuse the call
	serve := func(_ context.Context, query []byte) ([]byte, error) {
		m := broker.Monitor
		return report.Reporter{
			Image: host.Image, Replicas: broker.Replicas, Activity: m.Activity, Connections: m.Connections,
			History: &past, Tiered: bucket.Tiered(n), Telemetry: m.Telemetry,
		}.Report(query)
	}
	return addon.Parts{
		Open: func(b *addon.Broker) error {
			broker = b
			return nil
		},
		Services: func() []service.Service {
			m := broker.Monitor
			recorder := &report.Recorder{
				History: &past, ID: env.ID, Image: host.Image, Replicas: broker.Replicas, Metrics: m.Metrics,
				Commits: m.NewCommitFeed(), Shares: m.Shares.AppendBacklogs, Lull: m.NewLull(),
			}
			return []service.Service{{Name: "console-history", Clock: clock.System(), Step: recorder.Step}}
		},
		Calls: noderpc.Table{noderpc.Report: serve},
		Rebalanced: func(r coordinator.Rebalance) {
			past.Rebalanced(history.Rebalance{TimeMs: time.Now().UnixMilli(), Group: r.Group, Cause: r.Cause})
		},
	}
}
