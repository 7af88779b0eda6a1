package api

// GetTelemetrySubscriptions (key 71): tells a client which of its metrics to push, and how often
// (KIP-714).
//
// Version 0.
//
// Difference from Apache Kafka: Sluice advertises keys 71 and 72 while the cluster has a subscription,
// and Kafka while it has an exporter plugin. Clients send neither unless it is advertised.

import (
	"net"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/api/pipeline"
	"sluice/broker/metrics/telemetry"
	"sluice/protocol/uuid"
)

func (h *Handlers) getTelemetrySubscriptions(c *pipeline.Context, request *kmsg.GetTelemetrySubscriptionsRequest) pipeline.Reply {
	return pipeline.Respond(h.Telemetry.Subscriptions(telemetryClient(c, request.ClientInstanceID)))
}

func isTelemetry(key int16) bool {
	return key == kmsg.GetTelemetrySubscriptions.Int16() || key == kmsg.PushTelemetry.Int16()
}

func telemetryClient(c *pipeline.Context, instance uuid.UUID) telemetry.Client {
	subject := c.Subject()
	client := telemetry.Client{
		Instance: instance, ID: c.ClientID, Principal: subject.Principal.String(), Host: subject.Host.String(),
		SoftwareName: c.ClientSoftwareName, SoftwareVersion: c.ClientSoftwareVersion,
	}
	if from, ok := c.RemoteAddr.(*net.TCPAddr); ok {
		client.Port = from.Port
	}
	return client
}
