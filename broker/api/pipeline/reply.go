package pipeline

import (
	"fmt"
	"reflect"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/server"
	"sluice/internal/memory"
	"sluice/protocol/codec"
)

// Reply is the outcome of a request: a response, the promise of one, no response, or a closed
// connection.
type Reply struct {
	kind     replyKind
	response kmsg.Response
	raw      *rawBody
	reason   string
}

type replyKind uint8

const (
	replyHangup replyKind = iota // the zero Reply: a forgotten response must not leave a client waiting
	replyRespond
	replyRaw
	replyPending
	replyNone
	replyUnreadable // unsupported version or malformed body; each origin reports it differently
)

// Later promises a final reply later.
var Later = Reply{kind: replyPending}

func Unreadable(format string, args ...any) Reply {
	return Reply{kind: replyUnreadable, reason: fmt.Sprintf(format, args...)}
}

// Respond sends a response, in the request's version.
func Respond(r kmsg.Response) Reply { return Reply{kind: replyRespond, response: r} }

// NoReply sends nothing, as for Produce with acks=0.
func NoReply() Reply { return Reply{kind: replyNone} }

// Hangup closes the connection once the earlier responses are written, and logs the reason.
func Hangup(reason string) Reply { return Reply{kind: replyHangup, reason: reason} }

// RawOptions describe a body given to Raw.
type RawOptions struct {
	Response   kmsg.Response // the decoded form, only for the error counters; may be nil or lack records
	ThrottleMs int32         // already in the body; the connection is muted for so long
	Done       func()        // called once after the segments are written or dropped, to close file slices; may be nil
}

type rawBody struct {
	segments []server.Segment
	RawOptions
	failures []int16 // error codes for the counters, where Response would be too large

	reserved *memory.Pool // see server.Response.Reserved
}

// Raw sends a body that the handler has encoded, which may include file ranges. The segments
// exclude the response header.
func Raw(segments []server.Segment, o RawOptions) Reply {
	return Reply{kind: replyRaw, raw: &rawBody{segments: segments, RawOptions: o}}
}

// RawWithFailures is Raw for a body whose partitions failed with the given error codes.
func RawWithFailures(segments []server.Segment, failures []int16, done func()) Reply {
	return Reply{kind: replyRaw, raw: &rawBody{segments: segments, Done: done, failures: failures}}
}

// ReservedIn marks a Raw reply whose memory the handler has reserved in pool, and releases when it is done.
func (r Reply) ReservedIn(pool *memory.Pool) Reply {
	r.raw.reserved = pool
	return r
}

// Segments returns the body of a Raw reply, or nil.
func (r Reply) Segments() []server.Segment {
	if r.raw == nil {
		return nil
	}
	return r.raw.segments
}

// Pending promises a response. The handler returns reply and calls complete later, from any
// goroutine. complete does not block, and ignores a second call or a closed connection.
func (c *Context) Pending() (reply Reply, complete func(kmsg.Response)) {
	reply, completeReply := c.PendingReply()
	return reply, func(r kmsg.Response) { completeReply(Respond(r)) }
}

// PendingReply is Pending for Raw, NoReply and Hangup.
func (c *Context) PendingReply() (reply Reply, complete func(Reply)) {
	return Later, c.Complete
}

// EachCode calls f for every error code in the response, if there is one.
func (r Reply) EachCode(f func(code int16)) {
	response := r.response
	if r.raw != nil {
		response = r.raw.Response
		for _, code := range r.raw.failures {
			f(code)
		}
	}
	if response != nil {
		codec.EachCode(response, f)
	}
}

// throttleMs returns the response's throttle time, or 0.
func (r Reply) throttleMs() (ms int32) {
	if r.raw != nil {
		return r.raw.ThrottleMs
	}
	if throttled, ok := r.response.(kmsg.ThrottleResponse); ok {
		ms, _ = throttled.Throttle()
	}
	return ms
}

// Discard releases the files and buffers of a reply that will not reach a connection.
func (r Reply) Discard() {
	if r.raw != nil && r.raw.Done != nil {
		r.raw.Done()
	}
}

// Failed returns the response to a request that failed as a whole.
func (c *Context) Failed(request kmsg.Request, err error) kmsg.Response {
	code, message := c.ErrorFor(err)
	return c.row.failed(request, code, message)
}

// Failed builds an error response for an API whose response has a top-level error code.
func Failed(request kmsg.Request, code int16, message *string) kmsg.Response {
	response := request.ResponseKind()
	v := reflect.ValueOf(response).Elem()
	v.FieldByName("ErrorCode").SetInt(int64(code))
	if field := v.FieldByName("ErrorMessage"); field.IsValid() && message != nil {
		field.Set(reflect.ValueOf(message))
	}
	return response
}

// Async runs work on a new goroutine and responds with its result. A panic in work closes only
// this connection.
func (c *Context) Async(work func() kmsg.Response) Reply {
	return c.AsyncReply(func() Reply { return Respond(work()) })
}

// AsyncReply is async for any kind of Reply.
func (c *Context) AsyncReply(work func() Reply) Reply {
	go func() { c.Complete(c.Guard(work)) }()
	return Later
}
