package api

import (
	"crypto/hmac"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/api/pipeline"
	"sluice/broker/security/authn"
	"sluice/protocol/ext/queuewire"
	"sluice/replication/metadata"
)

// noTokenTimestamp fills the timestamps of a token request that is refused before the controller.
const noTokenTimestamp = -1

// mayUseTokenAPIs reports whether the client has logged in by other means than a token, which could
// otherwise extend its own life.
func mayUseTokenAPIs(c *pipeline.Context) bool {
	return !c.Principal.TokenAuthenticated && c.Principal != pipeline.Anonymous
}

func isAccessKey(request *kmsg.Tags) bool { return queuewire.Get[queuewire.AccessKey](request) != nil }

// passTokenRequest forwards a request that a broker has checked. The controller checks it again.
func (h *Handlers) passTokenRequest(c *pipeline.Context, request kmsg.Request) pipeline.Reply {
	return c.Async(func() kmsg.Response {
		response, err := h.Pass(c, request)
		if err != nil {
			return c.Failed(request, err)
		}
		return response
	})
}

// onController reports whether a request needs no forwarding.
func onController(c *pipeline.Context) bool {
	return c.Node().Kind == pipeline.ControllerListener || c.IsForwarded()
}

// changeToken runs an operation on the token with the given HMAC.
func (h *Handlers) changeToken(c *pipeline.Context, request kmsg.Request, mac []byte, op func(id, principal string) metadata.Op) pipeline.Reply {
	if !onController(c) {
		return h.passTokenRequest(c, request)
	}
	secret := h.Config().DelegationTokens().Secret
	if secret == "" {
		return pipeline.Respond(pipeline.Failed(request, kerr.DelegationTokenAuthDisabled.Code, nil))
	}
	id := "" // no token has it, but only the active controller may say so
	for token := range h.Controller.Image().DelegationTokens() {
		if hmac.Equal(authn.TokenHMAC(secret, token.TokenID), mac) {
			id = token.TokenID
			break
		}
	}
	return h.change(c, request, defaultTimeoutMs, op(id, c.Subject().Principal.String()))
}

// cappedPeriod limits a requested period. A period that is not positive asks for the limit.
func cappedPeriod(requestedMs, limitMs int64) int64 {
	if requestedMs <= 0 {
		return limitMs
	}
	return min(requestedMs, limitMs)
}
