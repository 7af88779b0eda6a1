package server

import (
	"encoding/binary"

	"sluice/protocol/frame"
)

// atOnceBytes is the largest answer, with its size in front, that is written by whoever completes it: a socket that was read mostly has room for as much.
const atOnceBytes = 16 << 10

// writesAtOnce reports whether whoever completes r may write it: to wake another goroutine for a small answer costs more than the answer, and comes later.
func (c *Conn) writesAtOnce(r *Request) bool {
	return c.offerer.direct() && r.kind == replyNow && frame.LengthBytes+r.response.Size() <= atOnceBytes
}

// writeAtOnce writes the next answer as far as the socket takes it without waiting, and leaves the rest, and what has become ready meanwhile, to
// a goroutine of its own. The caller has set queue.writing, and asked writesAtOnce.
func (c *Conn) writeAtOnce() {
	var taken [1]*Request
	batch, bytes := c.queue.take(taken[:0])
	if len(batch) == 0 {
		return // the connection was closed
	}
	r, out := batch[0], NewBuffer(atOnceBytes)
	err := r.response.appendTo(out)
	left := out.B
	if err == nil {
		c.armWrite()
		n := c.offerer.offer(left)
		c.taken.Add(int64(n))
		left = left[n:]
	}
	if err != nil || len(left) > 0 {
		go c.writeRest(r, bytes, out, left, err)
		return
	}
	out.Free()
	c.written(bytes, r)
	if c.queue.goesOn() {
		go c.writeReady()
	}
}

// writeRest ends what writeAtOnce has begun: left is the part of out that the socket has not taken, err why there is no answer to write.
func (c *Conn) writeRest(r *Request, bytes int, out *Buffer, left []byte, err error) {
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

// goesOn reports whether another answer is ready. Where none is, queue.writing ends.
func (q *queue) goesOn() bool {
	q.Lock()
	defer q.Unlock()
	if q.first != nil && q.first.state == stateReady {
		return true
	}
	q.writing = false
	q.changed.Broadcast()
	return false
}

// appendTo adds the answer with its size in front.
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
