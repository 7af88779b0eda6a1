package api

// PushTelemetry (key 72): takes a client's metrics (KIP-714).
//
// Version 0. The payload is OpenTelemetry's MetricsData. One that does not parse gets INVALID_RECORD;
// in Kafka that depends on the plugin.

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/api/pipeline"
)

func (h *Handlers) pushTelemetry(c *pipeline.Context, request *kmsg.PushTelemetryRequest) pipeline.Reply {
	response := kmsg.NewPtrPushTelemetryResponse()
	if refusal := h.Telemetry.Push(telemetryClient(c, request.ClientInstanceID), request); refusal != nil {
		response.ErrorCode = refusal.Code
	}
	return pipeline.Respond(response)
}
