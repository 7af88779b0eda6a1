package node

import (
	"crypto/rand"
	"net/http"

	"sluice/broker/metrics/telemetry"
)

// openTelemetry creates the receiver of client metrics, and its forwarder if there is a collector.
func (n *Node) openTelemetry() {
	o := telemetry.Options{Image: n.controller.Image, MaxBytes: n.static.TelemetryMaxBytes(), Clock: n.clock, Random: rand.Reader}
	if url := n.static.TelemetryCollector(); url != "" {
		client := &http.Client{Transport: &http.Transport{Proxy: http.ProxyFromEnvironment}}
		n.forwarder = telemetry.NewForwarder(url, n.ID(), client, n.clock, n.log)
		o.Forward = n.forwarder
	}
	n.telemetry = telemetry.New(o)
}
