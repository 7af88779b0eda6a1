package api

// SaslHandshake (key 17): selects the mechanism of a login or a re-authentication (KIP-43, KIP-368).
//
// Versions 0–1: bare tokens follow version 0, and SaslAuthenticate requests follow version 1.

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/api/pipeline"
)

func (h *Handlers) saslHandshake(c *pipeline.Context, request *kmsg.SASLHandshakeRequest) pipeline.Reply {
	response := kmsg.NewPtrSASLHandshakeResponse()
	session := c.Session()
	if session == nil {
		c.ReportRefusedLogin(kerr.IllegalSaslState)
	}
	if session == nil || session.Authenticated() && session.Lifetime() == 0 {
		response.ErrorCode = kerr.IllegalSaslState.Code
		return pipeline.Respond(response)
	}
	response.SupportedMechanisms = session.Mechanisms()
	if err := session.Begin(request.Mechanism); err != nil {
		c.FailLogin(session, err)
		response.ErrorCode = kerr.UnsupportedSaslMechanism.Code
	} else if c.Version == 0 {
		c.Request.Conn.ExpectToken(int16(kmsg.SASLAuthenticate))
	}
	return pipeline.Respond(response)
}
