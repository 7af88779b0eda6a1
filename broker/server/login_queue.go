package server

// The cryptography of logins runs in turns, on at most half of the cores. Thousands of runnable handshakes
// would otherwise each get a time slice before the next request of a running client. A connection has a
// turn only while the broker computes, never while it waits for the client, so silent clients hold none.

import (
	"sync"
	"time"
)

// loginLapse is many times the work of one step of a login.
const loginLapse = 50 * time.Millisecond

// TakeLoginTurn waits until the connection may compute a step of a login, and returns the function that
// ends the turn. The wait does not count towards the login's deadline. It fails if the connection closes
// or the server stops. Call it only from Dispatch.
func (r *Request) TakeLoginTurn() (end func(), err error) {
	r.EndBurst()
	if !r.Conn.awaitsLogin() {
		return r.Conn.takeLoginTurn(r.ReceivedAt) // a re-authentication is new work on an old connection
	}
	return r.Conn.takeLoginTurn(r.Conn.stats.openedAt)
}

func (c *Conn) takeLoginTurn(since time.Time) (end func(), err error) {
	if c.interBroker { // replication must not wait for a storm of clients
		return func() {}, nil
	}
	c.loginClock.pause()
	defer c.loginClock.resume()
	return c.server.logins.take(c, since)
}

// A handshakeSocket lies below TLS. During the handshake it holds a turn from each read to the next.
// Only the reader goroutine uses shaking and end.
type handshakeSocket struct {
	backlogSocket
	shaking *Conn  // nil outside the handshake
	end     func() // nil without a turn
}

func (h *handshakeSocket) Read(p []byte) (int, error) {
	c := h.shaking
	if c == nil {
		return h.Conn.Read(p)
	}
	h.endTurn()
	n, err := h.Conn.Read(p)
	if err != nil {
		return n, err
	}
	h.end, err = c.takeLoginTurn(c.stats.openedAt)
	if err != nil {
		return 0, err
	}
	return n, nil
}

func (h *handshakeSocket) endTurn() {
	if h.end != nil {
		h.end()
		h.end = nil
	}
}

// A loginClock measures the time that a client has had for its login, which excludes the queue.
type loginClock struct {
	mu       sync.Mutex
	start    time.Time // the accept, plus the length of the finished pauses
	pausedAt time.Time // zero unless the connection waits for a turn
}

func (l *loginClock) pause() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.pausedAt = time.Now()
}

func (l *loginClock) resume() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.start = l.start.Add(time.Since(l.pausedAt))
	l.pausedAt = time.Time{}
}

func (l *loginClock) elapsed() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.elapsedLocked()
}

func (l *loginClock) elapsedLocked() time.Duration {
	if l.pausedAt.IsZero() {
		return time.Since(l.start)
	}
	return l.pausedAt.Sub(l.start)
}

// after calls expired once the clock has reached timeout, unless stop is called first.
func (l *loginClock) after(timeout time.Duration, expired func()) (stop func()) {
	var timer *time.Timer // guarded by mu; nil once stopped
	isDue := func() bool {
		l.mu.Lock()
		defer l.mu.Unlock()
		if timer == nil {
			return false
		}
		left := timeout - l.elapsedLocked()
		if left > 0 {
			timer.Reset(max(left, timeout/deadlineSlack)) // a paused clock with little left must not spin
		}
		return left <= 0
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	timer = time.AfterFunc(timeout, func() {
		if isDue() {
			expired()
		}
	})
	return func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		timer.Stop()
		timer = nil
	}
}
