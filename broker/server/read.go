package server

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"os"
	"time"

	"sluice/internal/memory"
	"sluice/protocol/frame"
)

// A frame's buffer grows with the bytes received, so a declared length alone costs no memory.
const (
	firstStep    = readBufferBytes - frame.LengthBytes // received before the first allocation
	growth       = 8                                   // ratio of allocated to received bytes
	trustedBytes = 1 << 20                             // allocated at once if recent frames were as large
)

// burstBytes is the read size when the socket probably has more data.
const burstBytes = 64 << 10

// A deadline may fire late by 1/deadlineSlack of its timeout, so that it is not reset for every call.
const deadlineSlack = 16

var (
	errIdle         = errors.New("idle")
	errDraining     = errors.New("the broker is shutting down")
	errDisconnected = errors.New("the client disconnected")

	expiredDeadline = time.Unix(1, 0)
)

// reader is the part of a Conn that only its reader goroutine touches.
type reader struct {
	held         *Buffer // backs buffer
	buffer       []byte  // nil while there is nothing unread and the socket is empty
	from, to     int     // unread part of buffer
	recentLength int     // decaying maximum of the previous frame lengths
	more         bool    // the last read filled its buffer
	socket       directReader
	activeAt     time.Time    // when a byte was last read
	armedAt      time.Time    // the activeAt for which the deadline was last set
	memory       *memory.Pool // holds burstBytes while buffer has that size, and as many for sample
	sample       *Buffer      // what samplePace has read ahead; nil outside growFrame
	slow         bool         // the last sample took longer than sampleTime
	clientID     *string      // of the previous request, reused to avoid an allocation
}

func (r *reader) init(socket net.Conn) {
	r.activeAt = time.Now()
	r.socket.init(socket, r)
}

// room returns the free space after the unread bytes, which are fewer than readBufferBytes. For
// small pipelined frames it enlarges the buffer, so that they are read and served as a batch.
func (r *reader) room() []byte {
	enlarge := r.more && r.recentLength <= burstBytes/2 && len(r.buffer) < burstBytes
	if enlarge {
		enlarge = r.reserveBurst()
	}
	switch {
	case enlarge:
		r.resize(burstBytes)
	case len(r.buffer) < readBufferBytes:
		r.resize(readBufferBytes)
	case r.from == r.to || len(r.buffer)-r.to < len(r.buffer)/2:
		r.to = copy(r.buffer, r.unread())
		r.from = 0
	}
	return r.buffer[r.to:]
}

// reserveBurst reserves burstBytes of the connections' memory, if it has them to spare. A connection
// keeps such a buffer while it waits for memory, so thousands could hold one.
func (r *reader) reserveBurst() bool {
	if r.memory.Used() > r.memory.Limit()/2 { // or buffers would evict connections
		return false
	}
	return r.memory.TryReserve(burstBytes)
}

// shrink shrinks or frees the buffer before the reader blocks.
func (r *reader) shrink() {
	r.more = false
	switch {
	case r.from == r.to:
		r.resize(0)
	case len(r.buffer) > readBufferBytes:
		r.resize(readBufferBytes)
	}
}

// resize moves the unread bytes to a buffer of the given size. Size 0 frees the buffer.
func (r *reader) resize(size int) {
	if len(r.buffer) == burstBytes {
		r.memory.Release(burstBytes)
	}
	unread, old := r.unread(), r.held
	r.held, r.buffer = nil, nil
	if size > 0 {
		r.held = NewBuffer(size)
		r.buffer = r.held.B[:size]
	}
	r.from, r.to = 0, copy(r.buffer, unread)
	if old != nil {
		old.Free()
	}
}

func (r *reader) unread() []byte { return r.buffer[r.from:r.to] }

// nextRequest reads one frame and its header.
func (c *Conn) nextRequest() (*Request, error) {
	c.quietSince.Store(max(int64(c.reader.activeAt.Sub(c.stats.openedAt)), 1))
	length, err := c.frameLength()
	c.quietSince.Store(0)
	if err != nil {
		return nil, err
	}
	if c.spare && c.reader.recentLength == 0 { // the first request
		if err := c.awaitConnectionMemory(length); err != nil {
			return nil, err
		}
	}
	if err := c.awaitTurn(length); err != nil {
		return nil, err
	}
	if err := c.awaitUnmuted(); err != nil { // before the frame takes memory
		return nil, err
	}
	r := &Request{Conn: c, size: frame.LengthBytes + length}
	err = c.readFrame(r, length)
	c.upload.end()
	if err == nil {
		err = c.awaitUnmuted() // a response may have muted the connection meanwhile
	}
	if err != nil {
		r.recycle()
		return nil, err
	}
	if c.login.token {
		c.login.token = false
		r.Token, r.Header.Key, r.Body = true, c.login.tokenKey, r.frame.B
	} else {
		r.Header, r.Body, err = frame.ParseRequestHeader(r.frame.B, c.reader.clientID)
		if err != nil {
			r.recycle()
			return nil, err
		}
	}
	c.reader.clientID = r.Header.ClientID
	r.ReceivedAt = time.Now()
	return r, nil
}

// frameLength reads and validates the next length prefix.
func (c *Conn) frameLength() (int, error) {
	r := &c.reader
	for r.to-r.from < frame.LengthBytes {
		if err := c.fill(); err != nil {
			return 0, err
		}
	}
	maxBytes := c.server.limits.Load().FrameBytes
	if frameCap := int(c.frameCap.Load()); frameCap > 0 {
		maxBytes = min(maxBytes, frameCap)
	}
	length, err := frame.Length(r.unread(), maxBytes)
	if err != nil {
		c.reportOversize(err)
		if startsTLS(r.unread()) {
			c.server.reportRejection(c.socket, RejectedForTLS)
		}
		return 0, fmt.Errorf("%w%s", err, protocolHint(r.unread()))
	}
	r.from += frame.LengthBytes
	return length, nil
}

// OversizeWatcher is a Dispatcher that learns of the requests above Limits.FrameBytes, which it never gets.
type OversizeWatcher interface {
	// Oversize runs on the connection's goroutine, before the connection closes. The names are those
	// of the last Identify.
	Oversize(c *Conn, principalName, clientID string, refused *frame.BadLength)
}

// reportOversize tells the dispatcher of a length that a Kafka client has sent. On a connection that
// has made no request, it is more likely another protocol, and before a login another limit applies.
func (c *Conn) reportOversize(err error) {
	watcher, watches := c.server.dispatcher.(OversizeWatcher)
	refused, isLength := errors.AsType[*frame.BadLength](err)
	id := c.stats.identity.Load()
	if watches && isLength && refused.Length > 0 && id != nil && !c.awaitsLogin() {
		watcher.Oversize(c, id.principalName, id.clientID, refused)
	}
}

// protocolHint guesses the peer's protocol from an invalid length prefix.
func protocolHint(b []byte) string {
	switch first := binary.BigEndian.Uint32(b); {
	case startsTLS(b):
		return " (a TLS client on a plaintext listener?)"
	case first == 0x47455420, first == 0x504f5354, first == 0x48454144: // "GET ", "POST", "HEAD"
		return " (an HTTP client?)"
	}
	return ""
}

// readFrame chooses r.budget, and fills r.frame with length bytes.
func (c *Conn) readFrame(r *Request, length int) error {
	in := &c.reader
	for in.to-in.from < min(length, firstStep) {
		if err := c.fill(); err != nil {
			return err
		}
	}
	have := min(in.to-in.from, length)
	r.budget = c.budgetFor(in.unread()[:have], length)
	if err := c.growFrame(r, length, have); err != nil {
		return err
	}
	have = len(r.frame.B)
	for have < length {
		if have == cap(r.frame.B) {
			if err := c.growFrame(r, length, have); err != nil {
				return err
			}
			have = len(r.frame.B)
			continue
		}
		// Reading past the end saves a system call if another frame follows.
		n, err := c.readUpload(r.frame.B[have:min(cap(r.frame.B), length+readBufferBytes)])
		if err != nil {
			return err
		}
		have += n
		r.frame.B = r.frame.B[:min(have, length)]
	}
	if have > length {
		room := in.room() // the buffer is empty, since the frame began with all of it
		in.to += copy(room, r.frame.B[length:have])
	}
	in.recentLength = max(length, in.recentLength/2)
	return nil
}

// growFrame enlarges the buffer of a frame of which have bytes have arrived, and moves all that has
// been read of it there. Above largeFrame it allocates the whole frame, to avoid further copies.
func (c *Conn) growFrame(r *Request, length, have int) error {
	step, whole := max(growth*have, readBufferBytes, min(c.reader.recentLength, trustedBytes)), capacity(length)
	if step = capacity(step); step > min(whole, largeFrame) {
		step = whole
	}
	old, held := r.frame, r.charged
	switch {
	case length <= readBufferBytes: // never waits, so heartbeats continue when memory is short
		r.budget.take(step)
		r.charged = step
	case r.budget.tryTake(laneShared, step):
		r.charged = step
		c.beginUpload(r.budget)
	default:
		defer c.reader.dropSample()
		if err := c.awaitMemory(r, length, have); err != nil {
			return err
		}
		r.charged, step = 0, whole
		c.beginUpload(r.budget)
	}
	r.frame = NewBuffer(step)
	if old != nil {
		r.frame.B = append(r.frame.B, old.B...)
		old.Free()
		r.budget.release(held)
	}
	c.reader.moveTo(r.frame, length)
	return nil
}

// moveTo appends what the reader holds of a frame of the given length.
func (r *reader) moveTo(b *Buffer, length int) {
	if r.sample != nil {
		b.B = append(b.B, r.sample.B...)
	}
	n := min(r.to-r.from, length-len(b.B))
	b.B = append(b.B, r.unread()[:n]...)
	r.from += n
}

// fill reads at least one byte into the buffer, which has fewer than readBufferBytes unread.
func (c *Conn) fill() error {
	n, err := c.read(nil)
	c.reader.to += n
	return err
}

// read reads at least one byte into p, or into the buffer if p is nil. An error is the reason to
// close the connection.
func (c *Conn) read(p []byte) (int, error) {
	r := &c.reader
	for {
		idle := c.server.limits.Load().IdleTimeout
		if r.activeAt.Sub(r.armedAt) > idle/deadlineSlack {
			r.armedAt = r.activeAt
			c.socket.SetReadDeadline(r.activeAt.Add(idle + idle/deadlineSlack))
			if c.server.draining.Load() {
				c.drain()
			}
		}
		n, err := c.receive(p)
		if n > 0 {
			r.activeAt = time.Now()
			c.stats.bytesIn.Add(int64(n))
			return n, nil
		}
		if err == nil {
			continue
		}
		if !errors.Is(err, os.ErrDeadlineExceeded) {
			return 0, errDisconnected
		}
		if c.server.draining.Load() {
			return 0, errDraining
		}
		// A client that awaits a response, or has just got one, is not idle.
		c.queue.Lock()
		if r.activeAt.Before(c.queue.sentAt) {
			r.activeAt = c.queue.sentAt
		}
		if c.queue.count > 0 {
			r.activeAt = time.Now()
		}
		c.queue.Unlock()
		if c.usage.InUse() {
			r.activeAt = time.Now()
		}
		r.armedAt = time.Time{}
		if since := time.Since(r.activeAt); since >= idle {
			return 0, fmt.Errorf("%w for %v (connections.max.idle.ms)", errIdle, since.Round(time.Second))
		}
	}
}

// receive is read without deadline handling. If it would block during a burst, it ends the burst and
// returns 0.
func (c *Conn) receive(p []byte) (int, error) {
	if c.reader.socket.direct() {
		n, err := c.reader.socket.read(p, !c.burst.open)
		if n == 0 && err == nil {
			c.flush()
		}
		return n, err
	}
	if p == nil {
		p = c.reader.room()
	}
	return c.socket.Read(p)
}
