package api

import (
	"crypto/hmac"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/internal/broker/security/authn"
	"sluice/internal/contract/queuewire"
	"sluice/replication/metadata"
)

// noTokenTimestamp fills the timestamps of a token request that is refused before the controller.
const noTokenTimestamp = -1

// mayUseTokenAPIs reports whether the client has logged in by other means than a token, which could
// otherwise extend its own life.
func (c *Context) mayUseTokenAPIs() bool {
	return !c.Principal.TokenAuthenticated && c.Principal != Anonymous
}

func isAccessKey(request *kmsg.Tags) bool { return queuewire.Get[queuewire.AccessKey](request) != nil }

// passTokenRequest forwards a request that a broker has checked. The controller checks it again.
func (h *Handlers) passTokenRequest(c *Context, request kmsg.Request) Reply {
	return c.async(func() kmsg.Response {
		response, err := h.pass(c, request)
		if err != nil {
			return c.failed(request, err)
		}
		return response
	})
}

// onController reports whether a request needs no forwarding.
func (c *Context) onController() bool {
	return c.handlers.Kind == ControllerListener || c.origin == originForwarded
}

// changeToken runs an operation on the token with the given HMAC.
func (h *Handlers) changeToken(c *Context, request kmsg.Request, mac []byte, op func(id, principal string) metadata.Op) Reply {
	if !c.onController() {
		return h.passTokenRequest(c, request)
	}
	secret := h.Config().DelegationTokens().Secret
	if secret == "" {
		return Respond(failed(request, kerr.DelegationTokenAuthDisabled.Code, nil))
	}
	id := "" // no token has it, but only the active controller may say so
	for token := range h.Controller.Image().DelegationTokens() {
		if hmac.Equal(authn.TokenHMAC(secret, token.TokenID), mac) {
			id = token.TokenID
			break
		}
	}
	return h.change(c, request, defaultTimeoutMs, op(id, c.subject().Principal.String()))
}

// cappedPeriod limits a requested period. A period that is not positive asks for the limit.
func cappedPeriod(requestedMs, limitMs int64) int64 {
	if requestedMs <= 0 {
		return limitMs
	}
	return min(requestedMs, limitMs)
}
