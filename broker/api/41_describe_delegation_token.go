package api

// DescribeDelegationToken (key 41): lists the tokens that the client may see, with their secrets
// (KIP-48).
//
// Versions 1–3: 2 is flexible; 3 adds the requester (KIP-373). A null list of owners selects all
// tokens, and an empty list none.

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/api/pipeline"
	"sluice/broker/security/authn"
	"sluice/internal/auth/acl"
	"sluice/protocol/logrecord"
)

func (h *Handlers) describeDelegationToken(c *pipeline.Context, request *kmsg.DescribeDelegationTokenRequest) pipeline.Reply {
	secret := h.Config().DelegationTokens().Secret
	switch {
	case !mayUseTokenAPIs(c):
		return pipeline.Respond(pipeline.Failed(request, kerr.DelegationTokenRequestNotAllowed.Code, nil))
	case secret == "":
		return pipeline.Respond(pipeline.Failed(request, kerr.DelegationTokenAuthDisabled.Code, nil))
	}
	wanted := map[string]bool{}
	for _, owner := range request.Owners {
		wanted[acl.Principal{Type: owner.PrincipalType, Name: owner.PrincipalName}.String()] = true
	}
	response, client := kmsg.NewPtrDescribeDelegationTokenResponse(), c.Subject().Principal.String()
	for token := range h.Controller.Image().DelegationTokens() {
		parties := append([]string{token.Owner, token.Requester}, token.Renewers...)
		if request.Owners != nil && !slices.ContainsFunc(parties, func(party string) bool { return wanted[party] }) {
			continue
		}
		if slices.Contains(parties, client) || c.May(acl.Describe, acl.DelegationToken, token.TokenID) || c.May(acl.DescribeTokens, acl.User, token.Owner) {
			response.TokenDetails = append(response.TokenDetails, describeToken(token, secret))
		}
	}
	return pipeline.Respond(response)
}

func describeToken(token *logrecord.DelegationTokenRecord, secret string) kmsg.DescribeDelegationTokenResponseTokenDetail {
	d := kmsg.DescribeDelegationTokenResponseTokenDetail{
		TokenID: token.TokenID, HMAC: authn.TokenHMAC(secret, token.TokenID),
		IssueTimestamp: token.IssueTimestamp, ExpiryTimestamp: token.ExpirationTimestamp, MaxTimestamp: token.MaxTimestamp,
	}
	d.PrincipalType, d.PrincipalName, _ = strings.Cut(token.Owner, ":")
	d.TokenRequesterPrincipalType, d.TokenRequesterPrincipalName, _ = strings.Cut(token.Requester, ":")
	for _, renewer := range token.Renewers {
		kind, name, _ := strings.Cut(renewer, ":")
		d.Renewers = append(d.Renewers, kmsg.DescribeDelegationTokenResponseTokenDetailRenewer{PrincipalType: kind, PrincipalName: name})
	}
	return d
}
