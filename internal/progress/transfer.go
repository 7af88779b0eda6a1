package progress

import (
	"context"
	"io"
	"net"
	"slices"
	"sync"
	"time"
)

// StepBytes is how much of a transfer counts as progress. If any byte did, a loop that polls with small
// requests would never time out.
const StepBytes = 16 << 10

// Reader returns r, and calls Made for each StepBytes that are read from it.
func Reader(ctx context.Context, r io.Reader) io.Reader { return &reader{ctx: ctx, from: r} }

type reader struct {
	ctx        context.Context
	from       io.Reader
	unreported int
}

func (r *reader) Read(p []byte) (int, error) {
	n, err := r.from.Read(p)
	r.unreported += n
	if r.unreported >= StepBytes {
		r.unreported = 0
		Made(r.ctx)
	}
	return n, err
}

// Conn returns c with deadlines that count silence: one that is set ten seconds ahead moves to ten seconds
// after each transfer in its direction.
func Conn(c net.Conn) net.Conn {
	return &conn{Conn: c, read: deadline{apply: c.SetReadDeadline}, write: deadline{apply: c.SetWriteDeadline}}
}

type conn struct {
	net.Conn
	read, write deadline
}

func (c *conn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if n > 0 {
		c.read.renew()
	}
	return n, err
}

// Write takes steps, because a write shows no progress before its end, and TLS cannot resume one.
func (c *conn) Write(p []byte) (written int, err error) {
	const writeBytes = 8 * StepBytes // smaller ones would slow down a fast link
	for step := range slices.Chunk(p, writeBytes) {
		n, err := c.Conn.Write(step)
		written += n
		if err != nil {
			return written, err
		}
		c.write.renew()
	}
	return written, nil
}

func (c *conn) SetReadDeadline(t time.Time) error  { return c.read.set(t) }
func (c *conn) SetWriteDeadline(t time.Time) error { return c.write.set(t) }

func (c *conn) SetDeadline(t time.Time) error {
	if err := c.read.set(t); err != nil {
		return err
	}
	return c.write.set(t)
}

type deadline struct {
	apply func(time.Time) error

	mu sync.Mutex // without it, a renewal could undo the past deadline that interrupts a transfer
	// span is how far ahead the deadline was set. It is not positive for a past one, and for none.
	span time.Duration
}

func (d *deadline) set(t time.Time) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.span = time.Until(t)
	return d.apply(t)
}

func (d *deadline) renew() {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.span > 0 {
		_ = d.apply(time.Now().Add(d.span)) // the next transfer reports a closed connection
	}
}
