package api

import (
	"cmp"
	"errors"

	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"sluice/internal/broker/peer/noderpc"
	"sluice/internal/broker/wire/codec"
)

// logRequest writes the request log, at debug level.
func logRequest(c *Context, reply Reply, _ replyPath) Reply {
	if reply.kind != replyRespond && reply.kind != replyRaw {
		return reply
	}
	entry := c.handlers.Log.Check(zap.DebugLevel, "request")
	if entry == nil {
		return reply
	}
	var firstError int16
	reply.eachCode(func(code int16) { firstError = cmp.Or(firstError, code) })
	entry.Write(zap.String("api", c.row.name), zap.Int16("version", c.Version),
		zap.Int32("correlation", c.CorrelationID), zap.String("client", c.ClientID),
		zap.String("listener", c.Listener), zap.Stringer("remote", c.RemoteAddr), zap.String("user", c.Principal.Name),
		zap.Int16("error", firstError), zap.Int32("throttle_ms", reply.throttleMs()),
		zap.Int64("ms", c.handlers.NowMs()-c.NowMs))
	return reply
}

// countResponse records a response's error codes and throttle time in the metrics.
func countResponse(c *Context, reply Reply, _ replyPath) Reply {
	m := c.handlers.Metrics
	if ms := reply.throttleMs(); ms > 0 {
		m.Throttled(c.Key, ms)
	}
	reply.eachCode(func(code int16) { m.Errored(c.Key, code, 1) })
	return reply
}

// checkVersion rejects a version outside the API's range. A client that sends an unknown version
// of ApiVersions gets the supported range in a version 0 response, so that it can retry.
func checkVersion(c *Context, _ inbound) (Reply, bool) {
	switch row := c.row; {
	case row.min <= c.Version && c.Version <= row.max:
		return Reply{}, false
	case row.key == int16(kmsg.ApiVersions) && c.origin&clientOrigins != 0:
		c.Version = 0
		return Respond(unsupportedApiVersions(row)), true
	default:
		return unreadable("unsupported %s version %d (supported: %d to %d)", row.name, c.Version, row.min, row.max), true
	}
}

// decodeBody fills in the request from its body. Like Kafka, it ignores trailing bytes.
func decodeBody(c *Context, in inbound) (Reply, bool) {
	if !in.encoded {
		return Reply{}, false
	}
	in.request.SetVersion(c.Version)
	var err error
	if call, private := in.request.(*noderpc.Request); private {
		err = call.ReadFrom(in.body) // codec knows only Kafka's layouts
	} else {
		err = codec.DecodeRequest(in.request, in.body, c.maxResultBytes(), c.charge)
		if err != nil && !errors.Is(err, codec.ErrMalformed) {
			return unreadable("%s request, version %d, is over a limit: %v", c.row.name, c.Version, err), true
		}
	}
	if err != nil {
		return unreadable("malformed %s request, version %d: %v", c.row.name, c.Version, err), true
	}
	return Reply{}, false
}

// forwardToController sends a request that only the active controller can serve there.
func forwardToController(c *Context, in inbound) (Reply, bool) {
	if !c.row.forward || c.handlers.Channel == nil {
		return Reply{}, false
	}
	if c.injection != nil { // the fault may have removed part of the request
		in.body = in.request.AppendTo(nil)
	}
	return c.handlers.forward(c, in), true
}
