package api

// SaslAuthenticate (key 36): one step of a login (KIP-152). A failure closes the connection.
//
// Versions 0–2: 1 returns the session's lifetime (KIP-368); 2 is flexible.

import (
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/api/pipeline"
	"sluice/broker/security/authn"
)

func (h *Handlers) saslAuthenticate(c *pipeline.Context, request *kmsg.SASLAuthenticateRequest) pipeline.Reply {
	session := c.Session()
	if session == nil || session.Authenticated() {
		return pipeline.Respond(pipeline.Failed(request, kerr.IllegalSaslState.Code, new("SaslAuthenticate request received after successful authentication")))
	}
	challenge, err := c.StepLogin(session, request.SASLAuthBytes)
	if authn.Retriable(err) || errors.Is(err, pipeline.ErrLoginDropped) {
		return pipeline.NoReply()
	}
	if err != nil {
		return pipeline.Respond(pipeline.Failed(request, kerr.SaslAuthenticationFailed.Code, new(session.Message(err))))
	}
	lifetime := session.Lifetime() + time.Millisecond - 1 // round up, because 0 means no limit
	return pipeline.Respond(&kmsg.SASLAuthenticateResponse{
		ErrorMessage: new(""), SASLAuthBytes: challenge, SessionLifetimeMillis: lifetime.Milliseconds(),
	})
}
