package api

// ExpireDelegationToken (key 40): sets a token's expiry, or removes the token (KIP-48).
//
// Versions 1–2: 2 is flexible.

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/replication/metadata"
)

func (h *Handlers) expireDelegationToken(c *Context, request *kmsg.ExpireDelegationTokenRequest) Reply {
	if !c.mayUseTokenAPIs() {
		return Respond(&kmsg.ExpireDelegationTokenResponse{ErrorCode: kerr.DelegationTokenRequestNotAllowed.Code, ExpiryTimestamp: noTokenTimestamp})
	}
	return h.changeToken(c, request, request.HMAC, func(id, principal string) metadata.Op {
		return metadata.ExpireDelegationToken(id, principal, request.ExpiryPeriodMillis)
	})
}
