package api

// ExpireDelegationToken (key 40): sets a token's expiry, or removes the token (KIP-48).
//
// Versions 1–2: 2 is flexible.
//
// Differences from Apache Kafka: queuewire.AccessKey.

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/api/pipeline"
	"sluice/internal/auth/acl"
	"sluice/replication/metadata"
)

func (h *Handlers) expireDelegationToken(c *pipeline.Context, request *kmsg.ExpireDelegationTokenRequest) pipeline.Reply {
	if !mayUseTokenAPIs(c) {
		return pipeline.Respond(&kmsg.ExpireDelegationTokenResponse{ErrorCode: kerr.DelegationTokenRequestNotAllowed.Code, ExpiryTimestamp: noTokenTimestamp})
	}
	return h.changeToken(c, request, request.HMAC, func(id, principal string) metadata.Op {
		// Otherwise only the owner could revoke a key, and it may have no password.
		if token := h.Controller.Image().DelegationToken(id); token != nil && isAccessKey(&request.UnknownTags) && c.May(acl.Alter, acl.Cluster, acl.ClusterName) {
			principal = token.Owner
		}
		return metadata.ExpireDelegationToken(id, principal, request.ExpiryPeriodMillis)
	})
}
