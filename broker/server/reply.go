package server

import (
	"io"

	"sluice/internal/memory"
)

// Response is an encoded response: Head, then Segments.
type Response struct {
	Head       *Buffer   // the bytes after the length prefix; freed by the server; may be nil
	Segments   []Segment // written in order
	ThrottleMs int32     // how long to mute the connection after this response
	Done       func()    // called once, after the write or drop; must not block; may be nil

	// Reserved is the pool in which the dispatcher holds the response's memory until Done, or nil. While
	// others wait for that pool, a client that reads the response too slowly is disconnected.
	Reserved *memory.Pool
}

// Segment is part of a response: bytes or a file range.
type Segment struct {
	Bytes  []byte      // used unless Source is set
	Source io.ReaderAt // a file that implements syscall.Conn is sent with sendfile where possible
	Offset int64       // first byte of Source
	Length int64       // number of bytes of Source
	// Owner is notified if Source cannot be read, before the response's Done. It may be nil.
	Owner interface{ ReadFailed() }
}

// Size returns the response's length, excluding the length prefix.
func (r *Response) Size() int64 {
	size := int64(r.inMemory())
	for i := range r.Segments {
		if r.Segments[i].Source != nil {
			size += r.Segments[i].Length
		}
	}
	return size
}

// inMemory returns the part of Size that is not in files.
func (r *Response) inMemory() int {
	size := 0
	if r.Head != nil {
		size = len(r.Head.B)
	}
	for i := range r.Segments {
		if r.Segments[i].Source == nil {
			size += len(r.Segments[i].Bytes)
		}
	}
	return size
}

// finish releases the response's resources.
func (r *Response) finish() {
	if r.Head != nil {
		r.Head.Free()
	}
	if r.Done != nil {
		r.Done()
	}
	*r = Response{}
}

type replyKind uint8

const (
	replyHangup replyKind = iota // the zero Reply closes the connection: a forgotten response must not leave a client waiting
	replyNow
	replyLater
	replyNone
)

// Reply is a Dispatcher's outcome for one request.
type Reply struct {
	kind     replyKind
	response Response
	reason   error // of a hang-up
}

// Now responds immediately.
func Now(r Response) Reply { return Reply{kind: replyNow, response: r} }

// Later responds when the request's Pending completes. Later responses queue behind it.
func Later(*Pending) Reply { return Reply{kind: replyLater} }

// None sends nothing, as for Produce with acks=0.
func None() Reply { return Reply{kind: replyNone} }

// Hangup closes the connection once the earlier responses are written, and logs the reason.
func Hangup(reason string) Reply { return Reply{kind: replyHangup, reason: hangup(reason)} }

// hangup is a close reason given by the dispatcher.
type hangup string

func (h hangup) Error() string { return string(h) }
