package server

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"syscall"
	"time"
)

var errLoginTimeout = errors.New("the client did not authenticate in time")

// login is a connection's authentication state. Only the reader goroutine uses it, so the methods
// in this file may be called only from Dispatch.
type login struct {
	timeout  time.Duration
	session  any
	token    bool  // the next frame has no request header
	tokenKey int16 // the API key under which that frame is counted
	finished bool  // no further request is read
}

// Session returns the value given to SetSession, or nil.
func (c *Conn) Session() any { return c.login.session }

// SetSession attaches the dispatcher's authentication state to the connection.
func (c *Conn) SetSession(session any) { c.login.session = session }

// ExpectToken declares that the next frame is a bare token. It is dispatched as the Body of a
// Request that has Token set and only the given key in its Header.
func (c *Conn) ExpectToken(key int16) { c.login.token, c.login.tokenKey = true, key }

// CloseAfterReply makes the current request the last. Requests pipelined behind it are discarded,
// and the server does not log the close.
func (c *Conn) CloseAfterReply() { c.login.finished = true }

func (c *Conn) closeUnlessLoggedIn() {
	if c.awaitsLogin() {
		c.close(errLoginTimeout)
	}
}

func (c *Conn) awaitsLogin() bool { return c.frameCap.Load() != 0 }

// handshakeTimeout equals the longest connection setup that Kafka's clients allow by default.
const handshakeTimeout = 30 * time.Second

var errHandshakeTimeout = errors.New("the TLS handshake timed out")

// handshake completes the TLS handshake, if there is one. On failure it closes the connection.
func (c *Conn) handshake() (ok bool) {
	encrypted, isTLS := c.socket.(*tls.Conn)
	if !isTLS {
		return true
	}
	if c.server.draining.Load() { // Drain may have missed this connection
		c.drain()
	}
	timeout := min(handshakeTimeout, c.server.limits.Load().IdleTimeout)
	defer c.loginClock.after(timeout, func() { c.close(errHandshakeTimeout) })()
	below, wrapped := encrypted.NetConn().(*handshakeSocket)
	if wrapped {
		below.shaking = c
		defer func() {
			below.endTurn()
			below.shaking = nil
		}()
	}
	switch err := encrypted.Handshake(); {
	case err == nil:
		c.reader.activeAt = time.Now() // the wait for a turn is not the client's idleness
		if wrapped && below.enable() {
			c.tlsWriter = &tlsWriter{encrypted: encrypted, below: &below.backlogSocket}
		}
		return true
	case c.server.draining.Load(), errors.Is(err, io.EOF), errors.As(err, new(syscall.Errno)):
		c.close(nil)
	default:
		if why, ok := handshakeRejection(err); ok {
			c.server.reportRejection(encrypted, why)
		}
		c.close(fmt.Errorf("the TLS handshake failed: %w", err))
	}
	return false
}
