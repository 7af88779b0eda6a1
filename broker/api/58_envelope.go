package api

// Envelope (key 58): a client's request that a broker forwards to the active controller, with the
// client's principal and address (KIP-590).
//
// Version 0, on controller listeners. The response wraps the inner response, header included.
// NOT_CONTROLLER anywhere inside becomes the envelope's error, so that the broker retries.
//
// As in Kafka, an inner request that is malformed or has an unsupported version gets
// UNSUPPORTED_VERSION, and one that may not be forwarded gets INVALID_REQUEST. Unlike Kafka, a
// controller without an authorizer applies the ACLs with the forwarding broker's settings.

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/api/pipeline"
)

func (h *Handlers) envelope(c *pipeline.Context, request *kmsg.EnvelopeRequest) pipeline.Reply {
	return h.ServeEnvelope(c, request)
}
