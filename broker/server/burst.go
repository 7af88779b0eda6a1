package server

import (
	"encoding/binary"
	"runtime"
	"time"

	"go.uber.org/zap"

	"sluice/protocol/frame"
)

const (
	// timeSlice is how long a connection may process pipelined requests before it ends its burst and
	// yields. The Go scheduler alone would give each of hundreds of busy connections 10 ms.
	timeSlice = 500 * time.Microsecond
	// maxBurstFrame is the largest frame that continues a burst. A larger one outlasts the time slice.
	maxBurstFrame = 256 << 10

	// A burst with joint work saves more, so it lasts for several time slices, and includes frames up to
	// twice the clients' default max.request.size.
	maxJointTime  = 4 * time.Millisecond
	maxJointFrame = 2 << 20
)

// A burst is a run of pipelined requests that the reader serves without waiting for the client. They
// share one write of their responses and one round of deferred work, so a request costs less as the
// load grows, and an idle connection delays nothing.
//
// The reader goroutine owns it, and must end it with Conn.flush before it waits for the client,
// memory or a quota. A handler that is about to block calls Request.EndBurst.
type burst struct {
	open       bool      // a request was dispatched since the last end
	key        int16     // the API of the last request
	deferred   []func()  // from requests of that API; empty unless open
	joint      JointWork // of requests of that API; nil unless open
	jointStart time.Time // when the first request of joint was received
	sliceStart time.Time // zero after the reader has yielded or run out of requests
}

// Defer runs f on the connection's goroutine after the requests of the same API that have already
// arrived. Call it only from Dispatch. f must not block.
func (r *Request) Defer(f func()) {
	b := &r.Conn.burst
	b.deferred = append(b.deferred, f)
}

// JointWork is work that the pending requests of a burst leave for its end, to do it once for all.
type JointWork interface {
	// Finish runs on the connection's goroutine, also if the connection has closed. The responses that
	// it completes share a write.
	Finish()
}

// Followed reports whether another request has probably arrived. Call it only from Dispatch.
func (r *Request) Followed() bool { return r.Conn.reader.frameFollows(maxJointFrame) }

// Joint returns the burst's joint work, or nil. Call it only from Dispatch.
func (r *Request) Joint() JointWork { return r.Conn.burst.joint }

// SetJoint gives the burst its joint work. Call it only from Dispatch, and only if Joint is nil.
func (r *Request) SetJoint(work JointWork) {
	b := &r.Conn.burst
	b.joint = work
	b.jointStart = r.ReceivedAt
}

// EndBurst runs all joint and deferred work, and writes the responses of the requests before r, which
// begins a new burst. Call it only from Dispatch.
func (r *Request) EndBurst() {
	r.Conn.flush()
	r.Conn.addToBurst(r)
}

// addToBurst is called before r is dispatched.
func (c *Conn) addToBurst(r *Request) {
	b := &c.burst
	if r.Header.Key != b.key {
		c.endBurst() // another API's handler may wait for the effect of the deferred work
	}
	b.open = true
	b.key = r.Header.Key
	if b.sliceStart.IsZero() {
		b.sliceStart = r.ReceivedAt
	}
}

// endBurst runs the joint work, and then the deferred work, which may announce its results.
func (c *Conn) endBurst() {
	b := &c.burst
	if b.joint != nil {
		c.queue.hold(true)
		c.runDeferred(b.joint.Finish)
		c.queue.hold(false)
		b.joint = nil
	}
	for _, f := range b.deferred {
		c.runDeferred(f)
	}
	clear(b.deferred)
	b.deferred = b.deferred[:0]
	b.open = false
}

// runDeferred calls f. As in dispatch, a panic closes only this connection.
func (c *Conn) runDeferred(f func()) {
	defer func() {
		if fault := recover(); fault != nil {
			c.server.log.Error("panic after serving a request", zap.Any("panic", fault), zap.Int16("api", c.burst.key), zap.Stack("stack"))
			c.close(hangup("internal error"))
		}
	}()
	f()
}

// continueOrEndBurst is called after each request.
func (c *Conn) continueOrEndBurst() {
	b := &c.burst
	maxFrame := uint32(maxBurstFrame)
	if b.joint != nil {
		maxFrame = maxJointFrame
	}
	if !c.reader.frameFollows(maxFrame) {
		c.server.cohort.join(&c.member)
		c.flush()
		b.sliceStart = time.Time{}
		return
	}
	sliceOver := time.Since(b.sliceStart) > timeSlice
	burstOver := sliceOver && (b.joint == nil || time.Since(b.jointStart) > maxJointTime)
	if burstOver || c.flushDue() {
		c.flush()
	}
	if sliceOver {
		runtime.Gosched()
		b.sliceStart = time.Time{}
	}
}

// frameFollows reports whether another request can probably be read at once. A part of a frame counts
// only up to maxFrame bytes, and on a socket that reports when the rest would block.
func (r *reader) frameFollows(maxFrame uint32) bool {
	next := r.unread()
	return frame.Complete(next) ||
		r.socket.direct() && r.more && len(next) >= frame.LengthBytes && binary.BigEndian.Uint32(next) <= maxFrame
}
