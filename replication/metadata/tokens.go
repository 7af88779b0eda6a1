package metadata

import (
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/ext/queuewire"
	"sluice/protocol/logrecord"
	"sluice/replication/internal/btree"
)

const (
	levelDelegationTokens = 14 // metadata.version 3.6-IV2

	// Any authenticated user may create tokens, so these limits bound the metadata they can add.
	maxTokens              = 50_000
	maxTokenPrincipalBytes = 4 << 10
)

// DelegationToken returns the token with the given id, or nil. It must not be modified.
func (i *Image) DelegationToken(id string) *logrecord.DelegationTokenRecord {
	token, _ := btree.Get(i.security.tokens, id)
	return token
}

// CreateDelegationToken stores a token (KIP-48) and sets its timestamps. The response has only the
// timestamps, because the machine does not know the secret key.
func CreateDelegationToken(token logrecord.DelegationTokenRecord, periodMs, maxLifetimeMs int64) Op {
	return func(m *Machine, nowMs int64) (Result, error) {
		size := len(token.Owner) + len(token.Requester)
		for _, renewer := range token.Renewers {
			size += len(renewer)
		}
		switch {
		case m.MetadataVersion() < levelDelegationTokens:
			return Result{}, &Error{Code: kerr.UnsupportedVersion.Code}
		case size > maxTokenPrincipalBytes || btree.Len(m.next.security.tokens) >= maxTokens:
			return Result{}, &Error{Code: kerr.PolicyViolation.Code}
		}
		token.IssueTimestamp, token.MaxTimestamp = nowMs, saturatingAdd(nowMs, maxLifetimeMs)
		stored := expiringAfter(token, nowMs, periodMs)
		return Result{Records: []logrecord.ClusterRecord{stored}, Response: &kmsg.CreateDelegationTokenResponse{
			IssueTimestamp: nowMs, ExpiryTimestamp: stored.ExpirationTimestamp, MaxTimestamp: stored.MaxTimestamp,
		}}, nil
	}
}

// RenewDelegationToken makes a token expire after periodMs, within its maximum lifetime.
func RenewDelegationToken(id, principal string, periodMs int64) Op {
	return func(m *Machine, nowMs int64) (Result, error) {
		token, err := m.findToken(id)
		switch {
		case err != nil:
			return Result{}, err
		case tokenExpired(token, nowMs):
			return Result{}, &Error{Code: kerr.DelegationTokenExpired.Code}
		case !mayRenew(token, principal):
			return Result{}, &Error{Code: kerr.DelegationTokenOwnerMismatch.Code}
		}
		if token.ExpirationTimestamp != queuewire.NeverMs { // a job that renews all tokens must not end an access key
			token = expiringAfter(*token, nowMs, periodMs)
		}
		return Result{
			Records:  []logrecord.ClusterRecord{token},
			Response: &kmsg.RenewDelegationTokenResponse{ExpiryTimestamp: token.ExpirationTimestamp},
		}, nil
	}
}

// ExpireDelegationToken makes a token expire after periodMs. A negative period removes the token.
func ExpireDelegationToken(id, principal string, periodMs int64) Op {
	return func(m *Machine, nowMs int64) (Result, error) {
		token, err := m.findToken(id)
		switch {
		case err != nil:
			return Result{}, err
		case !mayRenew(token, principal):
			return Result{}, &Error{Code: kerr.DelegationTokenOwnerMismatch.Code}
		case periodMs < 0:
			return Result{
				Records:  []logrecord.ClusterRecord{&logrecord.RemoveDelegationTokenRecord{TokenID: id}},
				Response: &kmsg.ExpireDelegationTokenResponse{ExpiryTimestamp: nowMs},
			}, nil
		case tokenExpired(token, nowMs):
			return Result{}, &Error{Code: kerr.DelegationTokenExpired.Code}
		}
		token = expiringAfter(*token, nowMs, periodMs)
		return Result{
			Records:  []logrecord.ClusterRecord{token},
			Response: &kmsg.ExpireDelegationTokenResponse{ExpiryTimestamp: token.ExpirationTimestamp},
		}, nil
	}
}

// RemoveExpiredDelegationTokens removes the tokens that have expired.
func RemoveExpiredDelegationTokens() Op {
	return func(m *Machine, nowMs int64) (Result, error) {
		result := Result{Splittable: true}
		for id, token := range btree.All(m.next.security.tokens) {
			if tokenExpired(token, nowMs) {
				result.Records = append(result.Records, &logrecord.RemoveDelegationTokenRecord{TokenID: id})
			}
		}
		return result, nil
	}
}

// removeTokensOf returns the records that remove the tokens of some principals.
func (m *Machine) removeTokensOf(owners map[string]bool) (records []logrecord.ClusterRecord) {
	if len(owners) == 0 {
		return nil
	}
	for id, token := range btree.All(m.next.security.tokens) {
		if owners[token.Owner] {
			records = append(records, &logrecord.RemoveDelegationTokenRecord{TokenID: id})
		}
	}
	return records
}

func (m *Machine) findToken(id string) (*logrecord.DelegationTokenRecord, error) {
	if m.MetadataVersion() < levelDelegationTokens {
		return nil, &Error{Code: kerr.UnsupportedVersion.Code}
	}
	token, found := btree.Get(m.next.security.tokens, id)
	if !found {
		return nil, &Error{Code: kerr.DelegationTokenNotFound.Code}
	}
	return token, nil
}

func expiringAfter(token logrecord.DelegationTokenRecord, nowMs, periodMs int64) *logrecord.DelegationTokenRecord {
	token.ExpirationTimestamp = min(token.MaxTimestamp, saturatingAdd(nowMs, periodMs))
	return &token
}

func tokenExpired(token *logrecord.DelegationTokenRecord, nowMs int64) bool {
	return min(token.MaxTimestamp, token.ExpirationTimestamp) < nowMs
}

func mayRenew(token *logrecord.DelegationTokenRecord, principal string) bool {
	return token.Owner == principal || slices.Contains(token.Renewers, principal)
}

func saturatingAdd(nowMs, periodMs int64) int64 { return nowMs + min(periodMs, math.MaxInt64-nowMs) }
