package server

import (
	"encoding/binary"

	"sluice/protocol/frame"
)

// inlineBytes is the largest frame that is written inline. It usually fits the socket buffer.
const inlineBytes = 16 << 10

// canWriteInlineLocked reports whether the goroutine that completes r may write it. For a small response,
// that is cheaper and faster than starting a writer. But pipelined requests tend to complete together,
// as when a follower's fetch commits them, and a writer then sends their responses in one write.
func (c *Conn) canWriteInlineLocked(r *Request) bool {
	canTry := c.directWriter.direct() || c.tlsWriter != nil
	return canTry && r.next == nil && r.kind == replyNow && frame.LengthBytes+r.response.Size() <= inlineBytes
}

// writeInline writes as much of the next response as possible without blocking, and starts a writer
// for any rest. The caller has set queue.writing and checked canWriteInlineLocked.
func (c *Conn) writeInline() {
	var taken [1]*Request
	batch, bytes := c.queue.take(taken[:0])
	if len(batch) == 0 {
		return // the connection was closed
	}
	r, out := batch[0], NewBuffer(inlineBytes)
	err := r.response.appendTo(out)
	left, done := out.B, false
	if err == nil {
		left, done = c.tryWrite(left)
	}
	if !done {
		go c.writeRest(r, bytes, out, left, err)
		return
	}
	out.Free()
	c.written(bytes, r)
	if c.queue.keepWriting() {
		go c.writeReady()
	}
}

// tryWrite writes without blocking, and returns the bytes that it did not take. With TLS it may take
// them all and still not be done.
func (c *Conn) tryWrite(p []byte) (left []byte, done bool) {
	c.armWrite()
	var taken int
	var waiting bool
	if c.tlsWriter != nil {
		taken, waiting = c.tlsWriter.tryWrite(p)
	} else {
		taken = c.directWriter.tryWrite(p)
	}
	c.stats.bytesOut.Add(int64(taken))
	return p[taken:], taken == len(p) && !waiting
}

// writeRest finishes writeInline. left is the unwritten part of out, and err is an encoding error.
func (c *Conn) writeRest(r *Request, bytes int, out *Buffer, left []byte, err error) {
	if err == nil && c.tlsWriter != nil {
		err = c.tlsWriter.below.drain() // or the end of this response would wait for the next one
	}
	if err == nil {
		err = c.write(left)
	}
	if err != nil {
		c.close(writeEnded(err))
	}
	out.Free()
	c.written(bytes, r)
	c.writeReady()
}

// keepWriting reports whether another response is ready. If not, it clears queue.writing.
func (q *queue) keepWriting() bool {
	q.Lock()
	defer q.Unlock()
	if q.first != nil && q.first.state == stateReady {
		return true
	}
	q.writing = false
	q.changed.Broadcast()
	return false
}

// appendTo appends the response with its length prefix.
func (r *Response) appendTo(out *Buffer) error {
	out.B = binary.BigEndian.AppendUint32(out.B, uint32(r.Size()))
	if r.Head != nil {
		out.B = append(out.B, r.Head.B...)
	}
	for i := range r.Segments {
		s := &r.Segments[i]
		if s.Source == nil {
			out.B = append(out.B, s.Bytes...)
			continue
		}
		start := len(out.B)
		out.B = out.B[:start+int(s.Length)]
		if err := readRange(s.Source, out.B[start:], s.Offset); err != nil {
			return err
		}
	}
	return nil
}
