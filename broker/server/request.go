package server

import (
	"time"

	"sluice/protocol/frame"
	"sluice/storage/backlog"
)

// Dispatcher serves requests. The connection's reader goroutine calls Dispatch in request order. To
// wait for another client or a timer, Dispatch returns a Pending. A panic closes the connection.
type Dispatcher interface {
	Dispatch(r *Request) Reply
}

// Request is one request of a connection.
type Request struct {
	Conn       *Conn
	Header     frame.RequestHeader
	Body       []byte    // aliases the frame buffer, which is reused after the reply or Release
	ReceivedAt time.Time // when the frame was complete and the connection unmuted
	Token      bool      // the frame had no header; see Conn.ExpectToken

	frame    *Buffer // backs Body; nil once released
	budget   *budget
	reserved *reservation // set if the frame did not fit laneShared
	charged  int          // bytes held in laneShared
	size     int          // of the frame
	kind     replyKind

	// Conn.queue guards the remaining fields.
	next        *Request
	state       replyState
	response    Response
	reason      error // of a hang-up
	dispatched  time.Time
	completed   time.Time
	unsentBytes int // response bytes in memory, charged until written
}

// replyState tracks a request's reply. A Pending may complete before or after Dispatch returns.
type replyState uint8

const (
	stateDispatching    replyState = iota // no reply yet, not queued
	stateCompletedEarly                   // a Pending was completed before Dispatch returned
	stateWaiting                          // queued, its Pending not completed
	stateReady                            // queued, to be written or to hang up
	stateGone                             // written or dropped: a completion has no effect
)

// Size returns the length of the request's frame, including its length prefix.
func (r *Request) Size() int { return r.size }

// Sender returns the connection's account of unsynced bytes. Use it only in Dispatch.
func (r *Request) Sender() *backlog.Sender { return &r.Conn.sender }

// Elapsed returns the real time since ReceivedAt.
func (r *Request) Elapsed() time.Duration { return time.Since(r.ReceivedAt) }

// Release frees Body before the reply, so that a waiting request does not hold its frame. Any
// goroutine may call it, once nothing reads Body any more.
func (r *Request) Release() {
	r.Conn.queue.Lock()
	defer r.Conn.queue.Unlock()
	r.Body = nil
	r.recycle()
}

// Charge adds n bytes to the request's share of the memory budget, until the reply or Release. If
// it returns false, the budget is far exceeded and the caller should reject the request. Call it
// only from Dispatch.
func (r *Request) Charge(n int) bool {
	r.charged += n
	return r.budget.take(n)
}

// releaseMemory returns what the request holds to its budget.
func (r *Request) releaseMemory() {
	if r.charged > 0 {
		r.budget.release(r.charged)
		r.charged = 0
	}
	if r.reserved != nil {
		r.budget.cancel(r.reserved)
		r.reserved = nil
	}
}

// recycle frees the frame. The caller is the reader before the request is dispatched, and holds
// Conn.queue afterwards.
func (r *Request) recycle() {
	if r.frame != nil {
		r.frame.Free()
		r.Body = nil
	}
	r.frame = nil
	r.releaseMemory() // last, or the request that it admits would allocate a second buffer
}

// Pending returns the handle that completes this request asynchronously.
func (r *Request) Pending() *Pending { return (*Pending)(r) }

// Pending is a response that is not ready yet.
type Pending Request

// Complete delivers the response from any goroutine, without blocking. After the first call or a
// close, it drops the response and calls its Done.
func (p *Pending) Complete(response Response) {
	(*Request)(p).complete(replyNow, response, nil)
}

// Release is Request.Release for work that went on after Dispatch. The time until now is Timing.Local.
func (p *Pending) Release() {
	r := (*Request)(p)
	r.Conn.queue.Lock()
	defer r.Conn.queue.Unlock()
	if r.state == stateWaiting {
		r.recycle()
		r.dispatched = time.Now()
	}
}

// Omit ends the request without a response.
func (p *Pending) Omit() { (*Request)(p).complete(replyNone, Response{}, nil) }

// Hangup closes the connection once the earlier responses are written.
func (p *Pending) Hangup(reason string) {
	(*Request)(p).complete(replyHangup, Response{}, hangup(reason))
}
