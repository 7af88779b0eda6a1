package api

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/api/pipeline"
	"sluice/replication/metadata"
)

// defaultTimeoutMs applies to operations for which neither the request nor Kafka sets a timeout.
const defaultTimeoutMs = 60_000

// change runs a controller operation asynchronously and responds with its result.
func (h *Handlers) change(c *pipeline.Context, request kmsg.Request, timeoutMs int64, op metadata.Op) pipeline.Reply {
	return c.Async(func() kmsg.Response {
		response, err := h.do(c, timeoutMs, op)
		if err != nil {
			return c.Failed(request, err)
		}
		return response
	})
}

// do runs a controller operation with a timeout. The operation continues if the client disconnects,
// so a retry finds it done.
func (h *Handlers) do(c *pipeline.Context, timeoutMs int64, op metadata.Op) (kmsg.Response, error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(c), time.Duration(max(timeoutMs, 0))*time.Millisecond)
	defer cancel()
	response, err := h.doAudited(ctx, c, op)
	if errors.Is(err, context.DeadlineExceeded) {
		err = &metadata.Error{Code: kerr.RequestTimedOut.Code} // without a message, as in Kafka
	}
	return response, err
}

// doAudited runs a controller operation and records its changes. The administrative APIs are those
// that brokers forward; the others, such as heartbeats, are routine traffic between nodes.
func (h *Handlers) doAudited(ctx context.Context, c *pipeline.Context, op metadata.Op) (kmsg.Response, error) {
	if h.Audit == nil || !c.Row().FromEnvelope {
		return h.Controller.Do(ctx, op)
	}
	audited := h.Audit.Operation(c.Actor(), h.Controller.Image)
	response, err := h.Controller.Do(ctx, audited.Observe(op))
	audited.Finish(err == nil)
	return response, err
}
