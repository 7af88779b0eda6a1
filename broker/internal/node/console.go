package node

import (
	"context"
	"sync"
	"time"

	"sluice/broker/coordinator/group"
	"sluice/broker/internal/console"
	"sluice/broker/internal/console/history"
	"sluice/broker/internal/node/inspect"
)

// consoleReport returns nil if the console is off, so that the broker serves no other node's either.
func (n *Node) consoleReport() func(query []byte) ([]byte, error) {
	if n.options.ConsoleLevel() == console.Off {
		return nil
	}
	return console.Reporter{
		Image: n.controller.Image, Replicas: n.replicas, Activity: &n.activity, Connections: n.clients.server.Snapshot,
		History: &n.recording.history, Tiered: n.tiered, Telemetry: n.telemetry,
	}.Report
}

// recording is the history behind the console's charts, and the goroutine that samples it.
type recording struct {
	history history.Store      // stays empty if the console is off
	cancel  context.CancelFunc // set when sampling starts
	running sync.WaitGroup
}

// stop may be called more than once, and before sampling has started.
func (r *recording) stop() {
	if r.cancel != nil {
		r.cancel()
	}
	r.running.Wait()
}

func (n *Node) recordHistory(inspected *inspect.Node) {
	if n.options.ConsoleLevel() == console.Off {
		return
	}
	recorder := console.Recorder{
		History: &n.recording.history, ID: n.nodeID(), Image: n.controller.Image, Replicas: n.replicas, Metrics: n.metrics,
		Commits: inspected.Commits, Shares: n.shares.Metrics,
	}
	ctx, cancel := context.WithCancel(context.Background())
	n.recording.cancel = cancel
	n.recording.running.Go(func() { recorder.Run(ctx) })
}

func (n *Node) recordRebalance(r group.Rebalance) {
	if n.options.ConsoleLevel() != console.Off {
		n.recording.history.Rebalanced(history.Rebalance{TimeMs: time.Now().UnixMilli(), Group: r.Group, Cause: r.Cause})
	}
}
