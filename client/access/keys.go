package access

// An SQS client signs its requests with a secret that the brokers must know, which a SCRAM password is not.
// So an access key is a delegation token (KIP-48), but one that does not expire.

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/client"
	"sluice/protocol/ext/queuewire"
)

// A Key is a delegation token.
type Key struct {
	ID      string    `json:"accessKeyId"`
	User    string    `json:"user"`
	Created time.Time `json:"created"`
	Expires time.Time `json:"expires,omitzero"` // zero if it never does

	hmac []byte
}

// Secret returns what an SQS client takes as its secret access key.
func (k Key) Secret() string { return base64.StdEncoding.EncodeToString(k.hmac) }

func newKey(id, user string, hmac []byte, createdMs, expiresMs int64) Key {
	k := Key{ID: id, User: user, Created: time.UnixMilli(createdMs).UTC(), hmac: hmac}
	if expiresMs != queuewire.NeverMs {
		k.Expires = time.UnixMilli(expiresMs).UTC()
	}
	return k
}

// tokenRefusal adds the remedy, because the responses about tokens have no message.
func tokenRefusal(attempt string, code int16) error {
	remedies := map[int16]string{
		kerr.DelegationTokenAuthDisabled.Code:        "set the same delegation.token.secret.key on every node",
		kerr.DelegationTokenRequestNotAllowed.Code:   "log in, and not with a delegation token; a login with groups can create keys only for other users",
		kerr.DelegationTokenAuthorizationFailed.Code: "that needs ALTER on the cluster",
	}
	return client.Failed(attempt, kerr.ErrorForCode(code), remedies[code])
}

// CreateKey returns a new key with which a client acts as the user. It needs ALTER on the cluster.
func CreateKey(ctx context.Context, cl kmsg.Requestor, user string) (Key, error) {
	const attempt = "create an access key"
	request := kmsg.CreateDelegationTokenRequest{OwnerPrincipalType: new("User"), OwnerPrincipalName: &user}
	queuewire.Put(&request.UnknownTags, queuewire.AccessKey{})
	response, err := request.RequestWith(ctx, cl)
	if err != nil {
		return Key{}, client.Failed(attempt, err, "")
	}
	if err := tokenRefusal(attempt, response.ErrorCode); err != nil {
		return Key{}, err
	}
	k := newKey(response.TokenID, response.PrincipalName, response.HMAC, response.IssueTimestamp, response.ExpiryTimestamp)
	// Apache Kafka ignores the tag, and its clients would be locked out when the token expires. Nobody learns
	// that token's secret, and it removes itself.
	if !k.Expires.IsZero() {
		return Key{}, errors.New("the cluster's keys would expire: its controller must run Sluice, not Apache Kafka")
	}
	return k, nil
}

// ListKeys returns the keys and other delegation tokens that the caller may see, by user and age.
func ListKeys(ctx context.Context, cl kmsg.Requestor) ([]Key, error) {
	const attempt = "list the access keys"
	response, err := new(kmsg.DescribeDelegationTokenRequest).RequestWith(ctx, cl)
	if err != nil {
		return nil, client.Failed(attempt, err, "")
	}
	keys := []Key{}
	for _, t := range response.TokenDetails {
		keys = append(keys, newKey(t.TokenID, t.PrincipalName, t.HMAC, t.IssueTimestamp, t.ExpiryTimestamp))
	}
	slices.SortFunc(keys, func(a, b Key) int { return cmp.Or(cmp.Compare(a.User, b.User), a.Created.Compare(b.Created)) })
	return keys, tokenRefusal(attempt, response.ErrorCode)
}

// VisibleKeys is ListKeys for a caller that is about users. A cluster or a login that has no tokens has no keys.
func VisibleKeys(ctx context.Context, cl kmsg.Requestor) ([]Key, error) {
	keys, err := ListKeys(ctx, cl)
	if errors.Is(err, kerr.DelegationTokenAuthDisabled) || errors.Is(err, kerr.DelegationTokenRequestNotAllowed) {
		return nil, nil
	}
	return keys, err
}

// DeleteKey revokes a key from ListKeys. Anybody but its user needs ALTER on the cluster.
func DeleteKey(ctx context.Context, cl kmsg.Requestor, k Key) error {
	attempt := "delete the access key " + k.ID
	request := kmsg.ExpireDelegationTokenRequest{HMAC: k.hmac, ExpiryPeriodMillis: -1}
	queuewire.Put(&request.UnknownTags, queuewire.AccessKey{})
	response, err := request.RequestWith(ctx, cl)
	if err != nil {
		return client.Failed(attempt, err, "")
	}
	return tokenRefusal(attempt, response.ErrorCode)
}
