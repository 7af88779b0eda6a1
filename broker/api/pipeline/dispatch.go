package pipeline

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/peer/noderpc"
	"sluice/broker/server"
	"sluice/protocol/codec"
	"sluice/protocol/frame"
)

// Dispatch runs a request from a connection through the pipeline. As in Kafka, an unknown key, an
// unsupported version or a malformed body closes the connection.
func (h *Pipeline) Dispatch(r *server.Request) server.Reply {
	c := h.newContext(r)
	if r.Token {
		return c.serveToken()
	}
	if c.row == nil {
		return server.Hangup(fmt.Sprintf("unknown API key %d", c.Key))
	}
	defer c.chargeRequestTime()
	reply := h.invokeEncoded(c, r.Body)
	r.Conn.Identify(c.Principal.Type, c.Principal.Name, c.ClientID)
	switch reply.kind {
	case replyRespond:
		response, err := c.encode(reply.response)
		if err == nil {
			return server.Now(response)
		}
		reply = Hangup(err.Error())
	case replyRaw:
		return server.Now(c.encodeRaw(reply.raw))
	case replyPending:
		return server.Later(r.Pending())
	case replyNone:
		return server.None()
	case replyUnreadable:
		c.reportUnreadable(reply.reason)
	}
	return server.Hangup(c.reportHangup(reply))
}

// Pipelined implements server.Orderer. The requests that nodes send to controllers never wait,
// because a slow forwarded request would delay the heartbeats behind it.
func (h *Pipeline) Pipelined(key int16) bool {
	if key == int16(kmsg.Produce) && h.producesFillMemory() {
		return false
	}
	row := h.table.findOrPrivate(key)
	return row != nil && (row.overlaps || row.Listeners == ControllerListener)
}

// networkRow returns the row for a request from a connection, or nil.
func (h *Pipeline) networkRow(key int16, listener string) *Row {
	if key == noderpc.Key.Int16() && h.servesNodes(listener) {
		return h.table.findOrPrivate(key)
	}
	return h.table.find(key)
}

func (h *Pipeline) newContext(r *server.Request) *Context {
	software := r.Conn.ClientSoftware()
	c := &Context{
		Context:               r.Conn.Context(),
		Listener:              r.Conn.Listener(),
		LocalAddr:             r.Conn.LocalAddr(),
		RemoteAddr:            r.Conn.RemoteAddr(),
		Principal:             Anonymous,
		ClientSoftwareName:    software.Name,
		ClientSoftwareVersion: software.Version,
		Key:                   r.Header.Key,
		Version:               r.Header.Version,
		CorrelationID:         r.Header.CorrelationID,
		NowMs:                 h.NowMs(),
		Request:               r,
		pipeline:              h,
		row:                   h.networkRow(r.Header.Key, r.Conn.Listener()),
		origin:                originNetwork,
	}
	if r.Header.ClientID != nil {
		c.ClientID = *r.Header.ClientID
	}
	return c
}

// send writes an asynchronous reply to the connection. Like guard, it contains a panic.
func (c *Context) send(r Reply) {
	pending := c.Request.Pending()
	defer func() {
		if fault := recover(); fault != nil {
			c.logPanic(fault)
			pending.Hangup("internal error")
		}
	}()
	switch r.kind {
	case replyRespond:
		if response, err := c.encode(r.response); err != nil {
			pending.Hangup(c.reportHangup(Hangup(err.Error())))
		} else {
			pending.Complete(response)
		}
	case replyRaw:
		pending.Complete(c.encodeRaw(r.raw))
	case replyNone:
		pending.Omit()
	default:
		pending.Hangup(c.reportHangup(r))
	}
}

func (c *Context) hangupReason(r Reply) string {
	if r.kind == replyUnreadable {
		return r.reason
	}
	return fmt.Sprintf("%s version %d: %s", c.row.Name, c.Version, r.reason)
}

// privateKeySlot stands for the key of NodeCall in arrays that are indexed by Kafka's keys.
const privateKeySlot = kmsg.MaxKey + 1

// MinResponseBytes is the minimum initial size of a response buffer.
const MinResponseBytes = 512

func (c *Context) header(size int) *server.Buffer {
	head := server.NewBuffer(size)
	head.B = frame.AppendResponseHeader(head.B, c.Key, c.Version, c.CorrelationID)
	return head
}

func (c *Context) encode(response kmsg.Response) (server.Response, error) {
	response.SetVersion(c.Version)
	last := &c.pipeline.responseBytes[min(c.Key, privateKeySlot)] // the key has a row, so it is not negative
	expected := int(last.Load())
	switch {
	case c.reserved != nil:
		expected = int(min(c.reserved.encodedBytes, MaxResponseBytes))
	case c.row.response.growsWithCluster(), c.row.response.bound == boundOwnState:
		expected = min(expected, SmallResponseBytes) // the last response may have been another client's large one
	}
	head := c.header(max(expected, MinResponseBytes))
	encoded, err := codec.AppendResponse(head.B, response)
	if err != nil {
		head.Free()
		return server.Response{}, err
	}
	head.B = encoded
	last.Store(int32(len(head.B)))
	// Like Kafka since 2.0, mute the connection after the response in every version.
	out := server.Response{Head: head, ThrottleMs: Respond(response).throttleMs()}
	if c.reserved != nil {
		c.reserved.passTo(&out)
	}
	return out, nil
}

func (c *Context) encodeRaw(raw *rawBody) server.Response {
	return server.Response{Head: c.header(0), Segments: raw.segments, ThrottleMs: raw.ThrottleMs, Done: raw.Done, Reserved: raw.reserved}
}

// servesNodes reports whether a listener serves node calls.
func (h *Pipeline) servesNodes(listener string) bool {
	return h.Kind == ControllerListener || listener == h.Config().InterBrokerListenerName
}

// OffersNodeCalls reports whether an ApiVersions request comes from a Sluice node. That is only its
// claim: each call is authorized.
func (c *Context) OffersNodeCalls(request *kmsg.ApiVersionsRequest) bool {
	return c.origin == originNetwork && request.ClientSoftwareName == "sluice" &&
		peerClientID.MatchString(c.ClientID) && c.pipeline.servesNodes(c.Listener)
}
