package pipeline

import (
	"fmt"
	"regexp"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/config"
	"sluice/broker/testhook/trace"
	"sluice/protocol/ext/waitwire"
)

// peerClientID matches the client IDs of brokers' connections to each other.
var peerClientID = regexp.MustCompile(`^broker-\d+-`)

// claimsInternal reports whether the request claims to come from a node, or from a command that is
// looking up the admin port or waiting for a test. It must grant nothing.
func (c *Context) claimsInternal() bool {
	return c.pipeline.Kind == ControllerListener || c.ClientID == config.AdminLookupClientID || c.ClientID == waitwire.ClientID ||
		peerClientID.MatchString(c.ClientID)
}

// beginTrace starts a span if a subscriber wants the request.
func beginTrace(c *Context, _ inbound) (Reply, bool) {
	if h := c.pipeline; h.Trace.Active() {
		c.span = h.Trace.Begin(trace.Event{
			TimeMs: c.NowMs, Node: int32(h.NodeID), API: c.row.Name, Version: c.Version,
			CorrelationID: c.CorrelationID, ClientID: c.ClientID, Internal: c.claimsInternal(),
		}, h.TopicName)
	}
	return Reply{}, false
}

// traceRequest records the decoded request before a later stage or the handler changes it.
func traceRequest(c *Context, in inbound) (Reply, bool) {
	if c.span != nil {
		c.span.SetRequest(in.request)
	}
	return Reply{}, false
}

// outlines holds the buffers into which endTrace copies raw bodies.
var outlines = sync.Pool{New: func() any { return new([]byte) }}

// endTrace publishes the span.
func endTrace(c *Context, reply Reply, _ replyPath) Reply {
	span := c.span
	if span == nil {
		return reply
	}
	span.Remote, span.Principal = fmt.Sprint(c.RemoteAddr), c.Principal.Type+":"+c.Principal.Name
	span.ThrottleMs, span.Outcome = reply.throttleMs(), trace.Responded
	if c.injection != nil {
		span.Fault = c.injection.ID
	}
	response := reply.response
	switch reply.kind {
	case replyRespond:
	case replyRaw:
		buffer := outlines.Get().(*[]byte)
		defer outlines.Put(buffer)
		*buffer = reply.raw.appendOutline((*buffer)[:0])
		response, _ = c.decodeResponse(*buffer) // at worst, the event shows part of the response
	case replyNone:
		span.Outcome = trace.NoResponse
	default:
		span.Outcome = trace.Closed
	}
	span.End(response)
	return reply
}

// appendOutline appends the body without reading its file ranges, whose bytes stay undefined.
func (r *rawBody) appendOutline(dst []byte) []byte {
	for _, s := range r.segments {
		if dst = append(dst, s.Bytes...); s.Source != nil {
			dst = slices.Grow(dst, int(s.Length))[:len(dst)+int(s.Length)]
		}
	}
	return dst
}

func (c *Context) decodeResponse(body []byte) (kmsg.Response, error) {
	response := c.row.NewRequest().ResponseKind()
	response.SetVersion(c.Version)
	return response, response.ReadFrom(body)
}
