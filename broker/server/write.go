package server

import (
	"cmp"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"syscall"
	"time"

	"sluice/protocol/frame"
)

const (
	batchRequests = 64        // most responses per batch
	batchBytes    = 256 << 10 // in-memory bytes that end a batch
	outBytes      = 16 << 10  // buffer that coalesces small segments
	copyBytes     = 2 << 10   // larger segments go to writev uncopied
	stepBytes     = shedBytes // write size, so that shed sees progress
)

// writer is the part of a Conn that only the goroutine that set queue.writing touches.
type writer struct {
	out     *Buffer     // coalesced segments; vectors point into it
	from    int         // out[:from] is already in vectors
	vectors net.Buffers // pending output, followed by out[from:]
	array   [6][]byte   // backs vectors in the common case
	armedAt time.Time   // when the deadline was last set
	corked  bool        // TCP_CORK is set
}

// flushDue reports whether to write the queued responses now instead of batching more.
func (c *Conn) flushDue() bool {
	if c.awaitsLogin() || c.server.budget.overdrawn() {
		return true
	}
	q := &c.queue
	q.Lock()
	defer q.Unlock()
	return q.count >= batchRequests || q.unsentBytes >= batchBytes || (q.last != nil && q.last.state == stateReady && (q.last.kind == replyHangup || q.last.response.ThrottleMs > 0 || q.last.response.Reserved != nil))
}

// flush ends the burst and writes the ready responses, unless a writer is active. The deferred work
// comes first, because the write blocks if the client does not read.
func (c *Conn) flush() {
	c.endBurst()
	q := &c.queue
	q.Lock()
	if !q.writableLocked() {
		q.Unlock()
		return
	}
	q.writing = true
	q.Unlock()
	c.writeReady()
}

// writeReady writes responses until the next one is not ready. The caller has set queue.writing.
func (c *Conn) writeReady() {
	var taken [batchRequests]*Request
	for {
		batch, bytes := c.queue.take(taken[:0])
		if len(batch) == 0 {
			return
		}
		if err := c.writeBatch(batch); err != nil {
			c.close(writeEnded(err))
		}
		c.written(bytes, batch...)
		clear(batch)
	}
}

// take dequeues up to cap(into) ready responses and returns their in-memory size. If none is ready,
// it clears queue.writing.
func (q *queue) take(into []*Request) (batch []*Request, bytes int) {
	q.Lock()
	defer q.Unlock()
	for len(into) < cap(into) && bytes < batchBytes && q.first != nil && q.first.state == stateReady {
		r := q.popLocked()
		r.state = stateGone
		into = append(into, r)
		bytes += r.unsentBytes
		if throttle := r.response.ThrottleMs; throttle > 0 {
			// Mute before writing, or the client's next request could slip through.
			r.Conn.Mute(time.Duration(throttle) * time.Millisecond)
		}
	}
	if len(into) == 0 {
		q.writing = false
		q.changed.Broadcast()
	}
	return into, bytes
}

// written releases a batch after its write.
func (c *Conn) written(bytes int, batch ...*Request) {
	now := time.Now()
	for _, r := range batch {
		r.response.finish()
		r.observe(now)
	}
	q := &c.queue
	q.Lock()
	q.unsentBytes -= bytes
	q.count -= len(batch)
	q.sentAt = now
	q.changed.Broadcast()
	q.Unlock()
	c.server.budget.release(bytes)
}

// writeBatch writes responses. After an error the caller must close the connection.
func (c *Conn) writeBatch(batch []*Request) (err error) {
	w := &c.writer
	w.out = NewBuffer(outBytes)
	w.vectors = w.array[:0]
	defer func() {
		if w.corked {
			err = cmp.Or(err, c.cork(false))
		}
		w.reset()
	}()
	for _, r := range batch {
		switch r.kind {
		case replyNone:
			continue
		case replyHangup:
			if err := c.flushVectors(); err != nil {
				return err
			}
			return r.reason
		}
		if err := c.putResponse(&r.response); err != nil {
			return err
		}
	}
	return c.flushVectors()
}

// writeEnded maps a write error to a close reason, or to nil if the client disconnected.
func writeEnded(err error) error {
	var network net.Error
	var source *sourceError
	switch {
	case errors.As(err, &source):
		return err
	case errors.Is(err, os.ErrDeadlineExceeded):
		return errNotRead
	case errors.Is(err, net.ErrClosed), errors.Is(err, io.ErrClosedPipe), errors.As(err, &network), errors.As(err, new(syscall.Errno)):
		return nil
	}
	return err
}

var errNotRead = errors.New("the client is not reading responses")

// reset frees the batch's buffer, so that an idle connection holds none.
func (w *writer) reset() {
	w.out.Free()
	*w = writer{armedAt: w.armedAt}
}

func (c *Conn) putResponse(r *Response) error {
	size := r.Size()
	if size > maxResponseBytes {
		return fmt.Errorf("response of %d bytes does not fit a frame", size)
	}
	if err := c.ensureSpace(frame.LengthBytes); err != nil {
		return err
	}
	c.writer.out.B = binary.BigEndian.AppendUint32(c.writer.out.B, uint32(size))
	if r.Head != nil {
		if err := c.put(r.Head.B); err != nil {
			return err
		}
	}
	for i := range r.Segments {
		s := &r.Segments[i]
		var err error
		if s.Source == nil {
			err = c.put(s.Bytes)
		} else {
			err = c.putFile(s.Source, s.Offset, s.Length)
		}
		if err != nil {
			if s.Owner != nil && errors.As(err, new(*sourceError)) {
				s.Owner.ReadFailed()
			}
			return err
		}
	}
	return nil
}

// maxResponseBytes is the largest value of the signed length prefix.
const maxResponseBytes = 1<<31 - 1

// put appends b to the output. A large b is not copied and must stay valid until flushVectors.
func (c *Conn) put(b []byte) error {
	w := &c.writer
	if len(b) <= copyBytes {
		if err := c.ensureSpace(len(b)); err != nil {
			return err
		}
		w.out.B = append(w.out.B, b...)
		return nil
	}
	w.seal()
	w.vectors = append(w.vectors, b)
	if len(w.vectors) >= maxVectors {
		return c.flushVectors()
	}
	return nil
}

// ensureSpace flushes unless n more bytes, at most outBytes, fit in out. Reallocating out would
// invalidate vectors.
func (c *Conn) ensureSpace(n int) error {
	if len(c.writer.out.B)+n <= cap(c.writer.out.B) {
		return nil
	}
	return c.flushVectors()
}

// maxVectors is below IOV_MAX (1024).
const maxVectors = 512

// seal appends the coalesced bytes to vectors.
func (w *writer) seal() {
	if w.from < len(w.out.B) {
		w.vectors = append(w.vectors, w.out.B[w.from:])
		w.from = len(w.out.B)
	}
}

// flushVectors writes all pending output.
func (c *Conn) flushVectors() error {
	w := &c.writer
	var err error
	switch {
	case len(w.vectors) > 0:
		w.seal()
		err = c.writeVectors()
	case len(w.out.B) > 0:
		err = c.write(w.out.B)
	}
	w.sent()
	return err
}

// sent clears the pending output.
func (w *writer) sent() {
	w.out.B, w.from = w.out.B[:0], 0
	w.vectors = w.array[:0]
}

// output returns where blocking writes go.
func (c *Conn) output() io.Writer {
	if c.tlsWriter != nil {
		return c.tlsWriter
	}
	return c.socket
}

func (c *Conn) write(b []byte) error {
	for len(b) > 0 {
		c.armWrite()
		n, err := c.output().Write(b[:min(len(b), stepBytes)])
		c.stats.bytesOut.Add(int64(n))
		if err != nil && !c.progressed(int64(n), err) {
			return err
		}
		b = b[n:]
	}
	return nil
}

func (c *Conn) writeVectors() error {
	w := &c.writer
	for len(w.vectors) > 0 {
		together, rest := w.step()
		for len(together) > 0 {
			c.armWrite()
			n, err := together.WriteTo(c.output())
			c.stats.bytesOut.Add(n)
			if err != nil && !c.progressed(n, err) {
				return err
			}
		}
		w.vectors = rest
		if len(rest) > 0 && len(rest[0]) > stepBytes {
			w.vectors = rest[1:]
			if err := c.write(rest[0]); err != nil {
				return err
			}
		}
	}
	return nil
}

// step splits vectors before the first one larger than stepBytes.
func (w *writer) step() (together, rest net.Buffers) {
	for i, v := range w.vectors {
		if len(v) > stepBytes {
			return w.vectors[:i], w.vectors[i:]
		}
	}
	return w.vectors, nil
}

// armWrite extends the write deadline.
func (c *Conn) armWrite() {
	w := &c.writer
	now := time.Now()
	timeout := c.server.limits.Load().WriteTimeout
	if now.Sub(w.armedAt) > timeout/deadlineSlack {
		w.armedAt = now
		c.socket.SetWriteDeadline(now.Add(timeout + timeout/deadlineSlack))
	}
}

// progressed reports whether err is a timeout after partial progress, so writing may continue.
func (c *Conn) progressed(n int64, err error) bool {
	if n <= 0 || !errors.Is(err, os.ErrDeadlineExceeded) {
		return false
	}
	if _, encrypted := c.socket.(*tls.Conn); encrypted {
		return false // a TLS connection cannot go on after a partial write
	}
	c.writer.armedAt = time.Time{}
	return true
}
