package api

// CreateDelegationToken (key 38): issues a token that logs in by SCRAM as its owner (KIP-48).
//
// Versions 1–3: 2 is flexible; 3 can name another owner (KIP-373).
//
// Differences from Apache Kafka: queuewire.AccessKey. A login with groups gets no token for itself.

import (
	"cmp"
	"crypto/rand"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/api/pipeline"
	"sluice/broker/security/authn"
	"sluice/internal/auth/acl"
	"sluice/protocol/ext/queuewire"
	"sluice/protocol/logrecord"
	"sluice/protocol/uuid"
	"sluice/replication/metadata"
)

func (h *Handlers) createDelegationToken(c *pipeline.Context, request *kmsg.CreateDelegationTokenRequest) pipeline.Reply {
	requester := c.Subject().Principal
	owner := requester
	if name := request.OwnerPrincipalName; name != nil && *name != "" {
		owner = acl.Principal{Type: *cmp.Or(request.OwnerPrincipalType, new("")), Name: *name}
	}
	named := func(r *kmsg.CreateDelegationTokenResponse) kmsg.Response {
		r.PrincipalType, r.PrincipalName = owner.Type, owner.Name
		r.TokenRequesterPrincipalType, r.TokenRequesterPrincipalName = requester.Type, requester.Name
		return r
	}
	if refusal := checkTokenRequest(c, request, owner); refusal != nil {
		return pipeline.Respond(named(&kmsg.CreateDelegationTokenResponse{
			ErrorCode: refusal.Code, IssueTimestamp: noTokenTimestamp, ExpiryTimestamp: noTokenTimestamp, MaxTimestamp: noTokenTimestamp,
		}))
	}
	if !onController(c) {
		return h.passTokenRequest(c, request)
	}
	token := logrecord.DelegationTokenRecord{Owner: owner.String(), Requester: requester.String()}
	for _, renewer := range request.Renewers {
		token.Renewers = append(token.Renewers, acl.UserNamed(renewer.PrincipalName).String())
	}
	return c.Async(func() kmsg.Response {
		response, err := h.issueToken(c, token, request)
		if err != nil {
			response = &kmsg.CreateDelegationTokenResponse{ErrorCode: c.Code(err)}
		}
		return named(response)
	})
}

func checkTokenRequest(c *pipeline.Context, request *kmsg.CreateDelegationTokenRequest, owner acl.Principal) *kerr.Error {
	switch {
	case !mayUseTokenAPIs(c):
		return kerr.DelegationTokenRequestNotAllowed
	case c.Principal.Groups != nil && owner == c.Subject().Principal:
		// A delegation token has no groups, so its owner would escape every DENY for them.
		return kerr.DelegationTokenRequestNotAllowed
	case isAccessKey(&request.UnknownTags): // it outlasts the operator's limits, so it needs the right to create a user
		if !c.Authorize(acl.Alter, acl.Cluster, acl.ClusterName) {
			return kerr.DelegationTokenAuthorizationFailed
		}
	case owner != c.Subject().Principal && !c.Authorize(acl.CreateTokens, acl.User, owner.String()):
		return kerr.DelegationTokenAuthorizationFailed
	}
	if slices.ContainsFunc(request.Renewers, func(r kmsg.CreateDelegationTokenRequestRenewer) bool { return r.PrincipalType != "User" }) {
		return kerr.InvalidPrincipalType
	}
	return nil
}

func (h *Handlers) issueToken(c *pipeline.Context, token logrecord.DelegationTokenRecord, request *kmsg.CreateDelegationTokenRequest) (*kmsg.CreateDelegationTokenResponse, error) {
	s := h.Config().DelegationTokens()
	if s.Secret == "" {
		return nil, &metadata.Error{Code: kerr.DelegationTokenAuthDisabled.Code}
	}
	id, err := uuid.New(rand.Reader)
	if err != nil {
		return nil, err
	}
	token.TokenID = id.String()
	periodMs, lifetimeMs := s.ExpiryMs, cappedPeriod(request.MaxLifetimeMillis, s.MaxLifetimeMs)
	if isAccessKey(&request.UnknownTags) {
		periodMs, lifetimeMs = queuewire.NeverMs, queuewire.NeverMs
	}
	untyped, err := h.do(c, defaultTimeoutMs, metadata.CreateDelegationToken(token, periodMs, lifetimeMs))
	if err != nil {
		return nil, err
	}
	response := untyped.(*kmsg.CreateDelegationTokenResponse)
	response.TokenID, response.HMAC = token.TokenID, authn.TokenHMAC(s.Secret, token.TokenID)
	return response, nil
}
