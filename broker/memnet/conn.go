package memnet

import (
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"syscall"
	"time"
)

// streamBytes is the buffer size of each direction. Writers block when it is full.
const streamBytes = 64 << 10

// stream is one direction of a connection.
type stream struct {
	mu      sync.Mutex
	held    []byte
	ended   bool          // the writing end is closed; held can still be read
	broken  bool          // the reading end is closed
	changed chan struct{} // closed and replaced on every change
}

func newStream() *stream { return &stream{changed: make(chan struct{})} }

func (s *stream) changedLocked() {
	close(s.changed)
	s.changed = make(chan struct{})
}

// read blocks until there is data, EOF or an error.
func (s *stream) read(b []byte, d *deadline) (int, error) {
	for {
		s.mu.Lock()
		n, changed := copy(b, s.held), s.changed
		switch {
		case s.broken:
			s.mu.Unlock()
			return 0, net.ErrClosed
		case d.hasPassed():
			s.mu.Unlock()
			return 0, os.ErrDeadlineExceeded
		case n > 0 || len(b) == 0:
			s.held = s.held[n:]
			if len(s.held) == 0 {
				s.held = nil
			}
			s.changedLocked()
			s.mu.Unlock()
			return n, nil
		case s.ended:
			s.mu.Unlock()
			return 0, io.EOF
		}
		s.mu.Unlock()
		d.wait(changed)
	}
}

// write blocks until all of b is buffered.
func (s *stream) write(b []byte, d *deadline) (written int, err error) {
	for {
		s.mu.Lock()
		changed := s.changed
		switch {
		case s.ended:
			err = net.ErrClosed
		case s.broken:
			err = syscall.EPIPE
		case d.hasPassed():
			err = os.ErrDeadlineExceeded
		default:
			n := min(len(b), streamBytes-len(s.held))
			if n > 0 {
				s.held = append(s.held, b[:n]...)
				s.changedLocked()
			}
			b, written = b[n:], written+n
		}
		s.mu.Unlock()
		if err != nil || len(b) == 0 {
			return written, err
		}
		d.wait(changed)
	}
}

// end closes the writing end.
func (s *stream) end() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.ended = true
	s.changedLocked()
}

// closeRead closes the reading end, and reports whether it was open.
func (s *stream) closeRead() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	was := s.broken
	s.broken, s.held = true, nil
	s.changedLocked()
	return !was
}

// deadline is a read or write deadline.
type deadline struct {
	mu      sync.Mutex
	timer   *time.Timer
	at      time.Time     // zero for none
	changed chan struct{} // closed when the deadline passes or is reset
}

func newDeadline() *deadline { return &deadline{changed: make(chan struct{})} }

func (d *deadline) set(at time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.timer != nil {
		d.timer.Stop()
		d.timer = nil
	}
	d.at = at
	d.changedLocked()
	if left := time.Until(at); !at.IsZero() && left > 0 {
		d.timer = time.AfterFunc(left, func() {
			d.mu.Lock()
			defer d.mu.Unlock()
			d.changedLocked()
		})
	}
}

func (d *deadline) changedLocked() {
	close(d.changed)
	d.changed = make(chan struct{})
}

func (d *deadline) hasPassed() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.passedLocked()
}

func (d *deadline) passedLocked() bool { return !d.at.IsZero() && !time.Now().Before(d.at) }

// wait blocks until the stream or the deadline changes.
func (d *deadline) wait(changed <-chan struct{}) {
	d.mu.Lock()
	own, passed := d.changed, d.passedLocked()
	d.mu.Unlock()
	if passed {
		return
	}
	select {
	case <-changed:
	case <-own:
	}
}

// conn is one end of a connection.
type conn struct {
	in, out        *stream
	readBy, sentBy *deadline
	local, remote  addr
}

func newConns(near, far addr) (*conn, *conn) {
	there, back := newStream(), newStream()
	return &conn{in: back, out: there, readBy: newDeadline(), sentBy: newDeadline(), local: near, remote: far},
		&conn{in: there, out: back, readBy: newDeadline(), sentBy: newDeadline(), local: far, remote: near}
}

func (c *conn) fault(op string, err error) error {
	if err == nil || errors.Is(err, io.EOF) {
		return err
	}
	return &net.OpError{Op: op, Net: "mem", Source: c.local, Addr: c.remote, Err: err}
}

// Read implements net.Conn.
func (c *conn) Read(b []byte) (int, error) {
	n, err := c.in.read(b, c.readBy)
	return n, c.fault("read", err)
}

// Write implements net.Conn.
func (c *conn) Write(b []byte) (int, error) {
	n, err := c.out.write(b, c.sentBy)
	return n, c.fault("write", err)
}

// CloseWrite shuts down the writing side of the connection.
func (c *conn) CloseWrite() error {
	c.out.end()
	return nil
}

// Close implements net.Conn.
func (c *conn) Close() error {
	c.out.end()
	if !c.in.closeRead() {
		return c.fault("close", net.ErrClosed)
	}
	c.readBy.set(time.Time{}) // stop the timers
	c.sentBy.set(time.Time{})
	return nil
}

// LocalAddr implements net.Conn.
func (c *conn) LocalAddr() net.Addr { return c.local }

// RemoteAddr implements net.Conn.
func (c *conn) RemoteAddr() net.Addr { return c.remote }

// SetDeadline implements net.Conn.
func (c *conn) SetDeadline(t time.Time) error {
	return errors.Join(c.SetReadDeadline(t), c.SetWriteDeadline(t))
}

// SetReadDeadline implements net.Conn.
func (c *conn) SetReadDeadline(t time.Time) error {
	c.readBy.set(t)
	return nil
}

// SetWriteDeadline implements net.Conn.
func (c *conn) SetWriteDeadline(t time.Time) error {
	c.sentBy.set(t)
	return nil
}
