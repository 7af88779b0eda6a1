package pipeline

import (
	"cmp"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"sluice/broker/peer/noderpc"
	"sluice/protocol/codec"
)

// logRequest writes the request log, at debug level.
func logRequest(c *Context, reply Reply, _ replyPath) Reply {
	if reply.kind != replyRespond && reply.kind != replyRaw {
		return reply
	}
	entry := c.pipeline.Log.Check(zap.DebugLevel, "request")
	if entry == nil {
		return reply
	}
	var firstError int16
	reply.EachCode(func(code int16) { firstError = cmp.Or(firstError, code) })
	entry.Write(zap.String("api", c.row.Name), zap.Int16("version", c.Version),
		zap.Int32("correlation", c.CorrelationID), zap.String("client", c.ClientID),
		zap.String("listener", c.Listener), zap.Stringer("remote", c.RemoteAddr), zap.String("user", c.Principal.Name),
		zap.Int16("error", firstError), zap.Int32("throttle_ms", reply.throttleMs()),
		zap.Int64("ms", c.pipeline.NowMs()-c.NowMs))
	return reply
}

// countResponse records a response's error codes and throttle time in the metrics.
func countResponse(c *Context, reply Reply, _ replyPath) Reply {
	m := c.pipeline.Metrics
	if ms := reply.throttleMs(); ms > 0 {
		m.Throttled(c.Key, ms)
	}
	reply.EachCode(func(code int16) { m.Errored(c.Key, code, 1) })
	return reply
}

// checkVersion rejects a version outside the API's range. A client that sends an unknown version
// of ApiVersions gets the supported range in a version 0 response, so that it can retry.
func checkVersion(c *Context, _ inbound) (Reply, bool) {
	switch row := c.row; {
	case row.Min <= c.Version && c.Version <= row.Max:
		return Reply{}, false
	case row.Key == int16(kmsg.ApiVersions) && c.origin&clientOrigins != 0:
		c.Version = 0
		return Respond(unsupportedApiVersions(row)), true
	default:
		return Unreadable("unsupported %s version %d (supported: %d to %d)", row.Name, c.Version, row.Min, row.Max), true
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
		err = codec.DecodeRequest(in.request, in.body, c.maxResultBytes(), c.Charge)
		if err != nil && !errors.Is(err, codec.ErrMalformed) {
			return Unreadable("%s request, version %d, is over a limit: %v", c.row.Name, c.Version, err), true
		}
	}
	if err != nil {
		return Unreadable("malformed %s request, version %d: %v", c.row.Name, c.Version, err), true
	}
	return Reply{}, false
}

// forwardToController sends a request that only the active controller can serve there.
func forwardToController(c *Context, in inbound) (Reply, bool) {
	if !c.row.Forward || c.pipeline.Channel == nil {
		return Reply{}, false
	}
	if c.injection != nil { // the fault may have removed part of the request
		in.body = in.request.AppendTo(nil)
	}
	return c.pipeline.forward(c, in), true
}

// unsupportedApiVersions builds the version 0 response to an unsupported ApiVersions version.
func unsupportedApiVersions(row *Row) kmsg.Response {
	response := kmsg.NewPtrApiVersionsResponse()
	response.ErrorCode = kerr.UnsupportedVersion.Code
	key := kmsg.ApiVersionsResponseApiKey{ApiKey: row.Key, MinVersion: row.Min, MaxVersion: row.Max}
	response.ApiKeys = []kmsg.ApiVersionsResponseApiKey{key}
	return response
}
