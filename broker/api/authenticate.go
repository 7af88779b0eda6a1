package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/internal/authn"
	"sluice/broker/server"
)

// authenticate sets the principal of a request on a SASL listener. It closes the connection, before
// decoding the body, if the session's state does not allow the request.
func authenticate(c *Context, _ inbound) (Reply, bool) {
	session := c.session()
	if session == nil {
		return Reply{}, false
	}
	if err := session.Admit(kmsg.Key(c.Key)); err != nil {
		c.failLogin(session, err)
		return NoReply(), true
	}
	if user := session.User(); user != "" {
		c.Principal = Principal{Type: "User", Name: user}
	}
	return Reply{}, false
}

// session returns the connection's SASL session, or nil if its listener requires none.
func (c *Context) session() *authn.Session {
	if c.handlers.SASL == nil || c.origin != originNetwork {
		return nil
	}
	session, known := c.Request.Conn.Session().(*authn.Session)
	if !known {
		session = c.handlers.SASL.NewSession(c.Listener, c.RemoteAddr)
		c.Request.Conn.SetSession(session)
	}
	return session
}

// failLogin ends the connection after the current reply, which it delays.
func (c *Context) failLogin(session *authn.Session, err error) {
	c.Request.Conn.CloseAfterReply()
	c.release()
	session.Reject(c, err)
}

// stepLogin passes a client's token to the session.
func (c *Context) stepLogin(session *authn.Session, token []byte) ([]byte, error) {
	challenge, err := session.Step(token)
	if err != nil {
		c.failLogin(session, err)
	} else if session.Authenticated() {
		c.Request.Conn.LoggedIn()
	}
	return challenge, err
}

// serveToken serves a bare token, which follows SaslHandshake v0. This framing has no way to report
// an error, so a failed login only closes the connection.
func (c *Context) serveToken() server.Reply {
	session := c.session()
	challenge, err := c.stepLogin(session, c.Request.Body)
	if err != nil {
		return server.None()
	}
	if !session.Authenticated() {
		c.Request.Conn.ExpectToken(c.Key)
	}
	head := server.NewBuffer(minResponseBytes)
	head.B = append(head.B, challenge...)
	return server.Now(server.Response{Head: head})
}
