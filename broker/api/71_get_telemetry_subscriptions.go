package api

// GetTelemetrySubscriptions (key 71): tells a client which of its metrics to push, and how often
// (KIP-714).
//
// Version 0.
//
// Difference from Apache Kafka: that advertises keys 71 and 72 while it has an exporter plugin, and
// Sluice while the cluster has a subscription. Clients thus send neither to a cluster without one.

import (
	"net/netip"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/internal/telemetry"
	"sluice/protocol/uuid"
)

func (h *Handlers) getTelemetrySubscriptions(c *Context, request *kmsg.GetTelemetrySubscriptionsRequest) Reply {
	return Respond(h.Telemetry.Subscriptions(c.telemetryClient(request.ClientInstanceID)))
}

func isTelemetry(key int16) bool {
	return key == kmsg.GetTelemetrySubscriptions.Int16() || key == kmsg.PushTelemetry.Int16()
}

func (c *Context) telemetryClient(instance uuid.UUID) telemetry.Client {
	client := telemetry.Client{
		Instance: instance, ID: c.ClientID, Principal: c.Principal.Type + ":" + c.Principal.Name,
		SoftwareName: c.ClientSoftwareName, SoftwareVersion: c.ClientSoftwareVersion,
	}
	if c.RemoteAddr == nil {
		return client
	}
	if from, err := netip.ParseAddrPort(c.RemoteAddr.String()); err == nil {
		client.Host, client.Port = from.Addr().Unmap().String(), int(from.Port())
	}
	return client
}
