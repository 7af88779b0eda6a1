package api

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/server"
	"sluice/internal/base/memory"
	"sluice/internal/broker/wire/codec"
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

// pendingReply promises a final reply later.
var pendingReply = Reply{kind: replyPending}

func unreadable(format string, args ...any) Reply {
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

// rawWithFailures is Raw for a body whose partitions failed with the given error codes.
func rawWithFailures(segments []server.Segment, failures []int16, done func()) Reply {
	return Reply{kind: replyRaw, raw: &rawBody{segments: segments, RawOptions: RawOptions{Done: done}, failures: failures}}
}

// Pending promises a response. The handler returns reply and calls complete later, from any
// goroutine. complete does not block, and ignores a second call or a closed connection.
func (c *Context) Pending() (reply Reply, complete func(kmsg.Response)) {
	reply, completeReply := c.PendingReply()
	return reply, func(r kmsg.Response) { completeReply(Respond(r)) }
}

// PendingReply is Pending for Raw, NoReply and Hangup.
func (c *Context) PendingReply() (reply Reply, complete func(Reply)) {
	return pendingReply, c.complete
}

// eachCode calls f for every error code in the response, if there is one.
func (r Reply) eachCode(f func(code int16)) {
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

// discard releases the files and buffers of a reply that will not reach a connection.
func (r Reply) discard() {
	if r.raw != nil && r.raw.Done != nil {
		r.raw.Done()
	}
}
