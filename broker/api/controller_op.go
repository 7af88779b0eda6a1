package api

import (
	"context"
	"errors"
	"reflect"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/replication/metadata"
)

// defaultTimeoutMs applies to operations for which neither the request nor Kafka sets a timeout.
const defaultTimeoutMs = 60_000

// change runs a controller operation asynchronously and responds with its result.
func (h *Handlers) change(c *Context, request kmsg.Request, timeoutMs int64, op metadata.Op) Reply {
	return c.async(func() kmsg.Response {
		response, err := h.do(c, timeoutMs, op)
		if err != nil {
			return c.failed(request, err)
		}
		return response
	})
}

// failed returns the response to a request that failed as a whole.
func (c *Context) failed(request kmsg.Request, err error) kmsg.Response {
	code, message := c.errorFor(err)
	return c.row.failed(request, code, message)
}

// failed builds an error response for an API whose response has a top-level error code.
func failed(request kmsg.Request, code int16, message *string) kmsg.Response {
	response := request.ResponseKind()
	v := reflect.ValueOf(response).Elem()
	v.FieldByName("ErrorCode").SetInt(int64(code))
	if field := v.FieldByName("ErrorMessage"); field.IsValid() && message != nil {
		field.Set(reflect.ValueOf(message))
	}
	return response
}

// async runs work on a new goroutine and responds with its result. A panic in work closes only
// this connection.
func (c *Context) async(work func() kmsg.Response) Reply {
	return c.asyncReply(func() Reply { return Respond(work()) })
}

// asyncReply is async for any kind of Reply.
func (c *Context) asyncReply(work func() Reply) Reply {
	go func() { c.complete(c.guard(work)) }()
	return pendingReply
}

// do runs a controller operation with a timeout. The operation continues if the client disconnects,
// so a retry finds it done.
func (h *Handlers) do(c *Context, timeoutMs int64, op metadata.Op) (kmsg.Response, error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(c), time.Duration(max(timeoutMs, 0))*time.Millisecond)
	defer cancel()
	response, err := h.doAudited(ctx, c, op)
	if errors.Is(err, context.DeadlineExceeded) {
		err = &metadata.Error{Code: kerr.RequestTimedOut.Code} // without a message, as in Kafka
	}
	return response, err
}
