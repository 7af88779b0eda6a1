package node

import (
	"time"

	"sluice/broker/coordinator/group"
	"sluice/internal/addon/console"
	"sluice/internal/addon/console/history"
	"sluice/internal/broker/node/inspect"
)

// consoleReport returns nil if the console is off, so that the broker serves no other node's either.
func (n *Node) consoleReport() func(query []byte) ([]byte, error) {
	if n.options.ConsoleLevel() == console.Off {
		return nil
	}
	return console.Reporter{
		Image: n.controller.Image, Replicas: n.replicas, Activity: &n.activity, Connections: n.clients.server.Snapshot,
		History: &n.history, Tiered: n.tiered, Telemetry: n.telemetry,
	}.Report
}

func (n *Node) newRecorder(inspected *inspect.Node) *console.Recorder {
	return &console.Recorder{
		History: &n.history, ID: n.nodeID(), Image: n.controller.Image, Replicas: n.replicas, Metrics: n.metrics,
		Commits: inspected.NewOffsetFeed().Changes, Shares: n.shares.AppendBacklogs, Lull: n.newLull(),
	}
}

func (n *Node) recordRebalance(r group.Rebalance) {
	if n.options.ConsoleLevel() != console.Off {
		n.history.Rebalanced(history.Rebalance{TimeMs: time.Now().UnixMilli(), Group: r.Group, Cause: r.Cause})
	}
}
