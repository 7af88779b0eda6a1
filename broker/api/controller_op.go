package api

import (
	"context"
	"errors"
	"reflect"
	"runtime/debug"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"sluice/replication/metadata"
)

// defaultTimeoutMs applies to operations for which neither the request nor Kafka sets a timeout.
const defaultTimeoutMs = 60_000

// change answers a request with what the controller makes of it. The operation waits for the disk and for other controllers.
func (h *Handlers) change(c *Context, request kmsg.Request, timeoutMs int64, op metadata.Op) Reply {
	return c.beside(func() kmsg.Response {
		response, err := h.do(c, timeoutMs, op)
		if err != nil {
			return c.failed(request, err)
		}
		return response
	})
}

// failed answers a request that has failed as a whole.
func (c *Context) failed(request kmsg.Request, err error) kmsg.Response {
	code, message := c.errorFor(err)
	return c.row.failed(request, code, message)
}

// failed is the answer with an error of its own, and a message if it has a place for one.
func failed(request kmsg.Request, code int16, message *string) kmsg.Response {
	response := request.ResponseKind()
	v := reflect.ValueOf(response).Elem()
	v.FieldByName("ErrorCode").SetInt(int64(code))
	if field := v.FieldByName("ErrorMessage"); field.IsValid() && message != nil {
		field.Set(reflect.ValueOf(message))
	}
	return response
}

// beside answers with what work returns, which runs beside the connection's reader. A fault in it ends this connection and no other, as one in
// a handler does.
func (c *Context) beside(work func() kmsg.Response) Reply {
	return c.besideReply(func() Reply { return Respond(work()) })
}

// besideReply is beside for answers that may be another kind of Reply.
func (c *Context) besideReply(work func() Reply) Reply {
	go func() {
		defer func() {
			if fault := recover(); fault != nil {
				c.handlers.Log.Error("panic while serving a request", zap.Any("panic", fault), zap.Int16("api", c.Key),
					zap.Int16("version", c.Version), zap.ByteString("stack", debug.Stack()))
				c.complete(Hangup("internal error"))
			}
		}()
		c.complete(work())
	}()
	return Reply{kind: replyPending}
}

// do runs a controller operation for at most the given time. It goes on when the connection ends: a client that asks again finds it done.
func (h *Handlers) do(c *Context, timeoutMs int64, op metadata.Op) (kmsg.Response, error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(c), time.Duration(max(timeoutMs, 0))*time.Millisecond)
	defer cancel()
	response, err := h.Controller.Do(ctx, op)
	if errors.Is(err, context.DeadlineExceeded) {
		err = &metadata.Error{Code: kerr.RequestTimedOut.Code} // without a message, as in Kafka
	}
	return response, err
}
