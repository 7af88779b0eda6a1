package pipeline

import (
	"bytes"
	"errors"
	"reflect"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/security/authn"
	"sluice/broker/security/authn/bearer"
	"sluice/broker/server"
)

// peer is the authentication state of a connection.
type peer struct {
	session   *authn.Session // on a SASL listener
	certified Principal      // otherwise: that of the client certificate, or Anonymous
	err       error          // why the certificate yields no principal
}

// authenticate sets the principal of a request. It closes the connection if the client has no valid
// identity and the request is not part of a login.
func authenticate(c *Context, in inbound) (Reply, bool) {
	if c.pipeline.SASL == nil {
		return Reply{}, false
	}
	p := c.peer()
	if p.session == nil {
		c.Principal = p.certified
		if p.err != nil {
			c.pipeline.SASL.LogFailure(c.Actor(), "TLS", p.err)
			c.ReportRefusedLogin(kerr.SaslAuthenticationFailed)
			c.Request.Conn.CloseAfterReply()
			return NoReply(), true
		}
		return Reply{}, false
	}
	if err := p.session.Admit(kmsg.Key(c.Key)); err != nil {
		reply := NoReply()
		if p.session.Exchanging() { // before FailLogin, which releases the body
			reply = illegalSaslState(c, in)
		}
		c.FailLogin(p.session, err)
		return reply, true
	}
	if id := p.session.Identity(); id.User != "" {
		c.Principal = Principal{Type: "User", Name: id.User, TokenAuthenticated: id.TokenAuthenticated, Groups: id.Groups}
	}
	return Reply{}, false
}

// illegalSaslState responds to a request that interrupts a login. Of such a client's requests, only
// Metadata is decoded, so any other gets a response only if that has an error code at the top.
func illegalSaslState(c *Context, in inbound) Reply {
	code := kerr.IllegalSaslState.Code
	if c.Version < c.row.Min || c.Version > c.row.Max {
		return NoReply()
	}
	in.request.SetVersion(c.Version)
	if request, ok := in.request.(*kmsg.MetadataRequest); ok {
		if _, malformed := decodeBody(c, in); malformed {
			return NoReply()
		}
		return Respond(failedMetadata(request, code))
	}
	if !hasTopLevelError(in.request) {
		return NoReply()
	}
	return Respond(Failed(in.request, code, nil))
}

// hasTopLevelError reports whether the response to a request, in its version, has an ErrorCode.
func hasTopLevelError(request kmsg.Request) bool {
	if kmsg.RequestForKey(request.Key()) == nil || !reflect.ValueOf(request.ResponseKind()).Elem().FieldByName("ErrorCode").IsValid() {
		return false
	}
	return !bytes.Equal(Failed(request, 0, nil).AppendTo(nil), Failed(request, 1, nil).AppendTo(nil))
}

// failedMetadata returns a response without brokers, in which each requested topic has the error.
func failedMetadata(request *kmsg.MetadataRequest, code int16) *kmsg.MetadataResponse {
	response := kmsg.NewPtrMetadataResponse()
	response.ErrorCode = code
	for _, asked := range request.Topics {
		topic := kmsg.NewMetadataResponseTopic()
		topic.ErrorCode, topic.TopicID, topic.Topic = code, asked.TopicID, new("")
		if asked.Topic != nil {
			topic.Topic = new(strings.Clone(*asked.Topic)) // the response outlives the request's buffer
		}
		response.Topics = append(response.Topics, topic)
	}
	return response
}

func (c *Context) peer() *peer {
	conn := c.Request.Conn
	if p, known := conn.Session().(*peer); known {
		return p
	}
	p := &peer{session: c.pipeline.SASL.NewSession(c.Listener, hostAddress(c.RemoteAddr)), certified: Anonymous}
	if certificate := conn.PeerCertificate(); certificate != nil && p.session == nil {
		p.certified.Name, p.err = c.pipeline.SASL.CertificateUser(c.Listener, certificate)
	}
	conn.SetSession(p)
	return p
}

// Session returns the connection's SASL session, or nil if its listener requires none.
func (c *Context) Session() *authn.Session {
	if c.pipeline.SASL == nil || c.origin != originNetwork {
		return nil
	}
	return c.peer().session
}

// FailLogin ends the connection after the current reply, which it delays.
func (c *Context) FailLogin(session *authn.Session, err error) {
	c.ReportRefusedLogin(kerr.SaslAuthenticationFailed)
	c.Request.Conn.CloseAfterReply()
	c.Release()
	c.EndBurst()
	session.Reject(c, err)
}

// ErrLoginDropped must not reach the client as a failed login, which it would not retry.
var ErrLoginDropped = errors.New("the connection ended while the login was queued")

// StepLogin passes a client's token to the session.
func (c *Context) StepLogin(session *authn.Session, token []byte) ([]byte, error) {
	endTurn, err := c.Request.TakeLoginTurn()
	if err != nil {
		c.Request.Conn.CloseAfterReply()
		return nil, ErrLoginDropped
	}
	// Tokens that kept their turns while the identity provider is silent would delay every login.
	challenge, err := session.Step(bearer.BeforeWait(c, endTurn), token)
	endTurn()
	if err != nil {
		c.FailLogin(session, err)
	} else if session.Authenticated() {
		c.Request.Conn.LoggedIn()
	}
	return challenge, err
}

// serveToken serves a bare token, which follows SaslHandshake v0. This framing has no way to report
// an error, so a failed login only closes the connection.
func (c *Context) serveToken() server.Reply {
	session := c.Session()
	challenge, err := c.StepLogin(session, c.Request.Body)
	if err != nil || session.Authenticated() && session.EndsSilently() {
		return server.None()
	}
	if !session.Authenticated() {
		c.Request.Conn.ExpectToken(c.Key)
	}
	head := server.NewBuffer(MinResponseBytes)
	head.B = append(head.B, challenge...)
	return server.Now(server.Response{Head: head})
}
