package server

import (
	"errors"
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
	if c.frameCap.Load() != 0 {
		c.close(errLoginTimeout)
	}
}
