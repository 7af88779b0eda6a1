package node

import (
	"context"
	"crypto/rand"
	"net/http"
	"sync"

	"sluice/broker/internal/telemetry"
)

// startTelemetry sets n.telemetry.
func (n *Node) startTelemetry() {
	o := telemetry.Options{Image: n.controller.Image, MaxBytes: n.static.TelemetryMaxBytes(), Clock: n.clock, Random: rand.Reader}
	if url := n.static.TelemetryCollector(); url != "" {
		client := &http.Client{Transport: &http.Transport{Proxy: http.ProxyFromEnvironment}}
		o.Forward = telemetry.NewForwarder(url, n.ID(), client, n.clock, n.log)
		ctx, cancel := context.WithCancel(context.Background())
		var running sync.WaitGroup
		running.Go(func() { o.Forward.Run(ctx) })
		n.closers = append(n.closers, func() error {
			cancel()
			running.Wait()
			return nil
		})
	}
	n.telemetry = telemetry.New(o)
}
