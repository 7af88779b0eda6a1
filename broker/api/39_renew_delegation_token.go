package api

// RenewDelegationToken (key 39): extends a token, up to its maximum lifetime (KIP-48).
//
// Versions 1–2: 2 is flexible.

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/api/pipeline"
	"sluice/replication/metadata"
)

func (h *Handlers) renewDelegationToken(c *pipeline.Context, request *kmsg.RenewDelegationTokenRequest) pipeline.Reply {
	if !mayUseTokenAPIs(c) {
		return pipeline.Respond(&kmsg.RenewDelegationTokenResponse{ErrorCode: kerr.DelegationTokenRequestNotAllowed.Code, ExpiryTimestamp: noTokenTimestamp})
	}
	return h.changeToken(c, request, request.HMAC, func(id, principal string) metadata.Op {
		return metadata.RenewDelegationToken(id, principal, cappedPeriod(request.RenewTimeMillis, h.Config().DelegationTokens().ExpiryMs))
	})
}
