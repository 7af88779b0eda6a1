package node

import (
	"context"
	"crypto/rand"
	"net/http"

	"sluice/broker/internal/telemetry"
)

// openTelemetry creates the receiver of client metrics. Its forwarder, if any, runs until background ends.
func (n *Node) openTelemetry(background context.Context) {
	o := telemetry.Options{Image: n.controller.Image, MaxBytes: n.static.TelemetryMaxBytes(), Clock: n.clock, Random: rand.Reader}
	if url := n.static.TelemetryCollector(); url != "" {
		client := &http.Client{Transport: &http.Transport{Proxy: http.ProxyFromEnvironment}}
		o.Forward = telemetry.NewForwarder(url, n.ID(), client, n.clock, n.log)
		n.running.Go(func() { o.Forward.Run(background) })
	}
	n.telemetry = telemetry.New(o)
}
