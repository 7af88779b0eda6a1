// Package server accepts connections, reads Kafka request frames, passes them to a Dispatcher and
// writes the responses. It has no knowledge of individual APIs.
//
// Invariants: a connection's requests are dispatched, and its responses written, in order. An
// Orderer decides which requests also wait for earlier pending replies. Frames and unsent responses
// are charged to a memory budget.
//
// Concurrency: one reader goroutine per connection reads, dispatches and writes immediate
// responses, so a simple request needs no handoff. The goroutine that completes a Pending writes it
// inline if it is small and the write does not block. Otherwise a temporary writer goroutine runs
// until no response is ready. queue.writing ensures a single writer.
//
// When many connections are ready, each yields before it writes, so the broker serves all their
// requests and then writes all their responses. That keeps each phase's code in the processor's caches.
// A connection that finds itself alone stops yielding.
//
// Small Produce batches of a burst share one file write for each partition. Only the first is checked
// against the producer state, and the others must continue it, so a failed write has no state to undo.
package server

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"sluice/broker/server/inuse"
	"sluice/storage/backlog"
)

// readBufferBytes is the largest read buffer that a connection holds while it waits for input.
const readBufferBytes = 4 << 10

// Conn is one client connection.
type Conn struct {
	server      *Server
	listener    string
	interBroker bool  // on a listener for other brokers
	ofClient    bool  // on neither such a listener nor a controller's
	memoryBytes int64 // its constant part of the server's connMemory
	spare       bool  // it has a place in the server's spares instead; only the reader clears it
	socket      net.Conn
	ctx         context.Context
	cancel      context.CancelFunc
	frameCap    atomic.Int64 // the frame limit before login; 0 afterwards
	client      atomic.Pointer[ClientSoftware]

	usage          inuse.Check // set by handlers, and read when the idle timeout ends
	closedByClient atomic.Bool // set by close, before ctx ends

	upload upload
	sender backlog.Sender // the dispatcher's

	mutedUntil atomic.Int64 // nanoseconds after stats.openedAt; 0 if never muted
	// quietSince is the time of the last read, in nanoseconds after stats.openedAt, while the reader awaits
	// the next request. Otherwise it is 0.
	quietSince atomic.Int64

	stats        connStats
	login        login
	loginClock   loginClock
	reader       reader
	burst        burst
	member       cohortMember
	writer       writer
	directWriter directWriter
	tlsWriter    *tlsWriter // nil without TLS or non-blocking writes; set before the first request
	queue        queue
}

// ClientSoftware is the name and version that a client reports in ApiVersions.
type ClientSoftware struct{ Name, Version string }

// queue holds the requests whose replies are not written yet, in order.
type queue struct {
	sync.Mutex
	changed     sync.Cond // a reply was written, none is pending, the writer ended or the connection closed
	first, last *Request
	count       int       // requests in the list or being written
	unsentBytes int       // bytes of responses in memory
	writing     bool      // a writer is active; it alone dequeues, and rechecks before it exits
	held        bool      // no writer starts; the joint work is completing responses, for the reader's next flush
	closed      bool      // no further request is queued
	sentAt      time.Time // of the last write, or of the accept

	pending atomic.Int32 // requests in stateWaiting; changed under the lock
}

func newConn(s *Server, l *ListenerConfig, socket net.Conn) *Conn {
	c := &Conn{server: s, listener: l.Name, interBroker: l.InterBroker, socket: socket}
	c.ofClient = l.forClients()
	c.memoryBytes = l.connectionBytes()
	c.stats.openedAt = time.Now()
	c.queue.sentAt = c.stats.openedAt
	c.loginClock.start = c.stats.openedAt
	c.login.timeout = l.LoginTimeout
	c.frameCap.Store(int64(l.PreLoginFrameBytes))
	c.ctx, c.cancel = context.WithCancel(c.usage.Context())
	c.queue.changed.L = &c.queue
	c.reader.init(socket)
	c.reader.memory = s.connMemory
	c.directWriter.init(socket)
	return c
}

// Context ends when the connection is closed.
func (c *Conn) Context() context.Context { return c.ctx }

// ClosedByClient reports whether the connection has ended without the server having a reason to end it.
func (c *Conn) ClosedByClient() bool { return c.closedByClient.Load() }

// Listener is the name of the listener that accepted the connection.
func (c *Conn) Listener() string { return c.listener }

// LocalAddr is the broker's end of the connection.
func (c *Conn) LocalAddr() net.Addr { return c.socket.LocalAddr() }

// RemoteAddr is the client's end of the connection.
func (c *Conn) RemoteAddr() net.Addr { return c.socket.RemoteAddr() }

// ServerName returns the TLS server name (SNI) that the client requested, or "". Call it only while
// serving a request.
func (c *Conn) ServerName() string {
	if encrypted, ok := c.socket.(*tls.Conn); ok {
		return encrypted.ConnectionState().ServerName
	}
	return ""
}

// ClientSoftware returns the value given to SetClientSoftware, or the zero value.
func (c *Conn) ClientSoftware() ClientSoftware {
	if client := c.client.Load(); client != nil {
		return *client
	}
	return ClientSoftware{}
}

// SetClientSoftware records the client's reported name and version.
func (c *Conn) SetClientSoftware(s ClientSoftware) { c.client.Store(&s) }

// LoggedIn lifts the frame limit and the deadline for unauthenticated clients.
func (c *Conn) LoggedIn() { c.frameCap.Store(0) }

// serve runs the connection until it is closed and its writer has exited.
func (c *Conn) serve() {
	if c.login.timeout > 0 {
		defer c.loginClock.after(c.login.timeout, c.closeUnlessLoggedIn)()
	}
	if c.handshake() {
		c.close(c.readLoop())
	}
	c.queue.Lock()
	for c.queue.writing {
		c.queue.changed.Wait()
	}
	c.queue.Unlock()
}

// readLoop reads and dispatches requests. It returns the reason to close, or nil if there is
// nothing to log.
func (c *Conn) readLoop() (reason error) {
	defer c.endBurst() // other clients wait for the deferred work, also if this one is gone
	for {
		if !c.awaitCapacity() {
			return nil
		}
		r, err := c.nextRequest()
		if err != nil {
			return c.readEnded(err)
		}
		c.addToBurst(r)
		c.handle(r)
		if c.login.finished {
			return c.readEnded(errDraining)
		}
		c.continueOrEndBurst()
	}
}

// readEnded handles a read error. Unless the client disconnected, it waits until the outstanding
// responses are written.
func (c *Conn) readEnded(err error) (reason error) {
	q := &c.queue
	switch err {
	case errDisconnected:
		return nil
	case errDraining:
		c.flush()
		q.Lock()
		defer q.Unlock()
		for q.count > 0 && !q.closed {
			q.changed.Wait()
		}
		return nil
	}
	// Queue the close behind the outstanding responses.
	q.Lock()
	q.pushLocked(&Request{Conn: c, kind: replyHangup, reason: err, state: stateReady})
	q.Unlock()
	c.flush()
	q.Lock()
	defer q.Unlock()
	for !q.closed {
		c.awaitWriteLocked()
	}
	return nil
}

// awaitCapacity blocks until the in-flight limits allow another request. It returns false if the
// connection is closed.
func (c *Conn) awaitCapacity() bool {
	limits := c.server.limits.Load()
	q := &c.queue
	q.Lock()
	defer q.Unlock()
	for (q.count >= limits.InFlight || q.unsentBytes >= limits.ResponseBytesPerConnection) && !q.closed {
		if c.burst.open || q.writableLocked() {
			q.Unlock()
			c.flush()
			q.Lock()
			continue
		}
		c.awaitWriteLocked()
	}
	return !q.closed
}

var errPausedTooLong = errors.New("no response completed while reading was paused (connections.max.idle.ms)")

// awaitWriteLocked blocks until a response is written or the connection closes. A disconnect goes
// unnoticed meanwhile, so the idle timeout bounds the wait.
func (c *Conn) awaitWriteLocked() {
	alarm := time.AfterFunc(c.server.limits.Load().IdleTimeout, func() {
		c.queue.Lock()
		writing := c.queue.writing
		c.queue.Unlock()
		if !writing {
			c.close(errPausedTooLong)
		}
	})
	defer alarm.Stop()
	c.queue.changed.Wait()
}

// handle dispatches one request and queues its reply.
func (c *Conn) handle(r *Request) {
	reply := c.dispatch(r)
	now := time.Now()
	c.reader.activeAt = now // or a dispatch that has blocked would count as idle time, and drop the unread requests
	q := &c.queue
	q.Lock()
	r.dispatched, r.completed = now, now
	early := r.state == stateCompletedEarly
	switch {
	case reply.kind == replyLater && early:
		// complete has already set kind and response.
	case reply.kind == replyLater:
		r.state = stateWaiting
	default:
		if early {
			stale := r.response // of a Pending that the dispatcher completed and then did not return
			defer stale.finish()
		}
		r.kind, r.reason = reply.kind, reply.reason
		if r.kind == replyHangup && r.reason == nil {
			r.reason = hangup("the dispatcher returned no reply")
		}
		r.response = reply.response
	}
	if q.closed {
		r.dropLocked()
		q.Unlock()
		r.finishDropped()
		return
	}
	if r.state == stateWaiting {
		q.pending.Add(1)
		q.pushLocked(r)
		q.Unlock()
		return
	}
	r.recycle()
	if r.kind == replyNone && q.first == nil {
		r.state = stateGone
		q.Unlock()
		r.observe(now)
		return
	}
	c.readyLocked(r)
	q.pushLocked(r)
	q.Unlock()
}

// dispatch calls the dispatcher. A panic closes only this connection.
func (c *Conn) dispatch(r *Request) (reply Reply) {
	defer func() {
		if fault := recover(); fault != nil {
			c.server.log.Error("panic while serving a request", zap.Any("panic", fault), zap.Int16("api", r.Header.Key),
				zap.Int16("version", r.Header.Version), zap.Stringer("remote", c.RemoteAddr()), zap.Stack("stack"))
			r.frame = nil // not pooled: the handler may still reference it
			reply = Hangup("internal error")
		}
	}()
	return c.server.dispatcher.Dispatch(r)
}

// readyLocked marks r as writable and charges its response.
func (c *Conn) readyLocked(r *Request) {
	r.state = stateReady
	if r.response.Reserved != nil {
		c.watchReserved(&r.response)
		return
	}
	r.unsentBytes = r.response.inMemory()
	c.queue.unsentBytes += r.unsentBytes
	b := &c.server.budget
	b.take(r.unsentBytes)
	if b.overdrawn() {
		c.server.startShedding(b)
	}
}

// complete stores the reply of a Pending and starts a writer if needed.
func (r *Request) complete(kind replyKind, response Response, reason error) {
	c := r.Conn
	q := &c.queue
	q.Lock()
	switch r.state {
	case stateDispatching:
		r.state = stateCompletedEarly
		r.kind, r.response, r.reason = kind, response, reason
		q.Unlock()
	case stateWaiting:
		r.kind, r.response, r.reason, r.completed = kind, response, reason, time.Now()
		r.recycle()
		c.readyLocked(r)
		if q.pending.Add(-1) == 0 {
			q.changed.Broadcast()
		}
		start := q.writableLocked()
		inline := start && c.canWriteInlineLocked(q.first)
		if start {
			q.writing = true
		}
		q.Unlock()
		switch {
		case inline:
			c.writeInline()
		case start:
			go c.writeReady()
		}
	default:
		q.Unlock()
		response.finish()
	}
}

// writableLocked reports whether the next response is ready and no writer is active.
func (q *queue) writableLocked() bool {
	return !q.writing && !q.held && !q.closed && q.first != nil && q.first.state == stateReady
}

func (q *queue) hold(held bool) {
	q.Lock()
	defer q.Unlock()
	q.held = held
}

func (q *queue) pushLocked(r *Request) {
	if q.last == nil {
		q.first = r
	} else {
		q.last.next = r
	}
	q.last = r
	q.count++
}

func (q *queue) popLocked() *Request {
	r := q.first
	q.first = r.next
	if q.first == nil {
		q.last = nil
	}
	r.next = nil
	return r
}

// dropLocked discards a request of a closed connection. The caller calls finishDropped after
// unlocking. The frame is not pooled, since a Pending may still read it.
func (r *Request) dropLocked() {
	r.releaseMemory()
	r.frame = nil
	if r.unsentBytes > 0 {
		r.Conn.queue.unsentBytes -= r.unsentBytes
		r.Conn.server.budget.release(r.unsentBytes)
		r.unsentBytes = 0
	}
	if r.state == stateWaiting {
		r.completed = time.Now()
	}
	r.state = stateGone
}

func (r *Request) finishDropped() {
	r.response.finish()
	r.observe(time.Now())
}

// observe reports a finished request to the Observer.
func (r *Request) observe(now time.Time) {
	if r.isCloseMarker() {
		return
	}
	r.Conn.server.observer.RequestFinished(r.Header.Key, Timing{
		Local:  r.dispatched.Sub(r.ReceivedAt),
		Remote: r.completed.Sub(r.dispatched),
		Send:   now.Sub(r.completed),
		Bytes:  r.size,
	})
}

// isCloseMarker reports whether r is the close marker that readEnded queues.
func (r *Request) isCloseMarker() bool { return r.size == 0 }

// close closes the connection, drops unsent responses and logs a non-nil reason. It is idempotent.
func (c *Conn) close(reason error) {
	q := &c.queue
	q.Lock()
	if q.closed {
		q.Unlock()
		return
	}
	q.closed = true
	var dropped []*Request
	for q.first != nil {
		r := q.popLocked()
		r.dropLocked()
		dropped = append(dropped, r)
		q.count--
	}
	q.changed.Broadcast()
	q.Unlock()
	c.closedByClient.Store(reason == nil && !c.server.draining.Load())
	c.cancel()
	c.socket.Close()
	for _, r := range dropped {
		r.finishDropped()
	}
	if reason == nil {
		return
	}
	c.reportClose(reason)
	c.logClose(reason)
}

// drain makes the reader stop between two requests.
func (c *Conn) drain() { c.socket.SetReadDeadline(expiredDeadline) }
