package clients

import (
	"context"
	"crypto/hmac"
	"crypto/sha512"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"sluice/compat-tests/sluicetest"
)

func connectAs(t *testing.T, at string, mechanism sasl.Mechanism) *kgo.Client {
	t.Helper()
	cl, err := kgo.NewClient(kgo.SeedBrokers(at), kgo.SASL(mechanism))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cl.Close)
	return cl
}

func delegationAttempt(id string, mac []byte) string {
	return "DELEGATION:" + id + ":" + base64.StdEncoding.EncodeToString(mac)
}

// issueToken creates a delegation token of alice.
func issueToken(t *testing.T, at string, lifetime time.Duration) kadm.DelegationToken {
	t.Helper()
	token, err := kadm.NewClient(connectAs(t, at, mechanismOf("PLAIN:secret"))).CreateDelegationToken(t.Context(), kadm.CreateDelegationToken{MaxLifetime: lifetime})
	if err != nil {
		t.Fatal(err)
	}
	return token
}

// tokenStory records the responses of the token APIs, without ids and absolute times.
type tokenStory struct {
	t     *testing.T
	at    string
	lines []string
}

// tellTokenStory uses the super user alice, and b, who has no ACLs at first.
func tellTokenStory(t *testing.T, at string) []string {
	t.Helper()
	s := &tokenStory{t: t, at: at}
	alice, b := connectAs(t, at, mechanismOf("PLAIN:secret")), connectAs(t, at, plain.Auth{User: "b", Pass: "c"}.AsMechanism())
	own := s.create(alice, "", 3_600_000)
	shared := s.create(alice, "", 7_200_000, renewer{PrincipalType: "User", PrincipalName: "b"})
	forOther := s.create(alice, "other", -1)
	s.create(alice, "", 1<<62)
	s.create(alice, "", 0, renewer{PrincipalType: "Group", PrincipalName: "b"})
	s.create(b, "other", 0)
	holder := connectAs(t, at, mechanismOf(delegationAttempt(own.TokenID, own.HMAC)))
	s.create(holder, "", 0)
	for _, cl := range []*kgo.Client{alice, b, holder} {
		s.describe(cl)
		for _, token := range []*created{own, shared, forOther, {HMAC: []byte("unknown")}} {
			s.change(cl, token, 1<<40)
		}
	}

	grant := func(op kmsg.ACLOperation, kind kmsg.ACLResourceType, name string) kmsg.CreateACLsRequestCreation {
		return kmsg.CreateACLsRequestCreation{
			ResourceType: kind, ResourceName: name, ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
			Principal: "User:b", Host: "*", Operation: op, PermissionType: kmsg.ACLPermissionTypeAllow,
		}
	}
	s.ask(alice, &kmsg.CreateACLsRequest{Creations: []kmsg.CreateACLsRequestCreation{
		grant(kmsg.ACLOperationDescribe, kmsg.ACLResourceTypeDelegationToken, own.TokenID),
		grant(kmsg.ACLOperationDescribeTokens, kmsg.ACLResourceTypeUser, "User:other"),
		grant(kmsg.ACLOperationCreateTokens, kmsg.ACLResourceTypeUser, "User:third"),
	}})
	s.create(alice, "", 0) // waits until the broker has the ACLs too
	s.create(b, "third", 0)
	s.describe(b)

	s.change(b, shared, -1)
	sluicetest.Eventually(t, time.Minute, func(ctx context.Context) error {
		if franzGoLogin(ctx, at, delegationAttempt(shared.TokenID, shared.HMAC)) == nil {
			return errors.New("a removed token still logs in")
		}
		return nil
	})
	s.describe(b)
	return s.lines
}

type (
	renewer = kmsg.CreateDelegationTokenRequestRenewer
	created = kmsg.CreateDelegationTokenResponse
)

func (s *tokenStory) ask(cl *kgo.Client, request kmsg.Request) kmsg.Response {
	response, err := cl.SeedBrokers()[0].Request(s.t.Context(), request)
	if err != nil {
		s.t.Fatal(err)
	}
	return response
}

func (s *tokenStory) note(values ...any) { s.lines = append(s.lines, fmt.Sprintln(values...)) }

func (s *tokenStory) create(cl *kgo.Client, owner string, lifetimeMs int64, renewers ...renewer) *created {
	r := s.ask(cl, &kmsg.CreateDelegationTokenRequest{OwnerPrincipalType: new("User"), OwnerPrincipalName: &owner, Renewers: renewers, MaxLifetimeMillis: lifetimeMs}).(*created)
	mac := hmac.New(sha512.New, []byte(tokenKey))
	mac.Write([]byte(r.TokenID))
	s.note("create", r.ErrorCode, r.PrincipalName, r.TokenRequesterPrincipalName, min(r.IssueTimestamp, 1),
		r.ExpiryTimestamp-r.IssueTimestamp, r.MaxTimestamp-r.IssueTimestamp, len(r.TokenID), hmac.Equal(mac.Sum(nil), r.HMAC))
	if r.ErrorCode == 0 {
		sluicetest.Eventually(s.t, time.Minute, func(ctx context.Context) error { return franzGoLogin(ctx, s.at, delegationAttempt(r.TokenID, r.HMAC)) })
	}
	return r
}

func (s *tokenStory) change(cl *kgo.Client, token *created, periodMs int64) {
	renewed := s.ask(cl, &kmsg.RenewDelegationTokenRequest{HMAC: token.HMAC, RenewTimeMillis: periodMs}).(*kmsg.RenewDelegationTokenResponse)
	s.note("renew", renewed.ErrorCode, min(renewed.ExpiryTimestamp, 1), renewed.ExpiryTimestamp == token.MaxTimestamp)
	expired := s.ask(cl, &kmsg.ExpireDelegationTokenRequest{HMAC: token.HMAC, ExpiryPeriodMillis: periodMs}).(*kmsg.ExpireDelegationTokenResponse)
	s.note("expire", expired.ErrorCode, min(expired.ExpiryTimestamp, 1), expired.ExpiryTimestamp == token.MaxTimestamp)
}

func (s *tokenStory) describe(cl *kgo.Client) {
	for _, owners := range [][]kmsg.DescribeDelegationTokenRequestOwner{nil, {}, {{PrincipalType: "User", PrincipalName: "b"}}} {
		r := s.ask(cl, &kmsg.DescribeDelegationTokenRequest{Owners: owners}).(*kmsg.DescribeDelegationTokenResponse)
		var tokens []string
		for _, d := range r.TokenDetails {
			tokens = append(tokens, fmt.Sprint(d.PrincipalName, "/", d.TokenRequesterPrincipalName, d.Renewers, d.MaxTimestamp-d.IssueTimestamp, len(d.HMAC)))
		}
		slices.Sort(tokens)
		s.note("describe", r.ErrorCode, tokens)
	}
}
