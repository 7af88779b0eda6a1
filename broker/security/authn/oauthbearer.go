package authn

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"time"

	"sluice/broker/security/authn/bearer"
	"sluice/internal/auth/oauth"
	"sluice/internal/clock"
)

// The grammar of RFC 7628, section 3.1.
var (
	bearerMessage = regexp.MustCompile(`^n,(?:a=` + scramName + `)?,(\x01(?:[A-Za-z]+=[\x20-\x7e\t\r\n]+\x01)*)\x01$`)
	bearerAuth    = regexp.MustCompile(`\x01auth=(?i:bearer) +([-_~+/.a-zA-Z0-9]+=*)\x01`)

	errMalformedBearer = errors.New("malformed OAUTHBEARER message")
)

const maxBearerMessageBytes = oauth.MaxTokenBytes + 4<<10

// bearerExchange implements OAUTHBEARER (RFC 7628). It accepts and ignores extensions.
type bearerExchange struct {
	validator *bearer.Validator
	clock     clock.Clock
	identity  Identity
}

// A deferredError is a failure that the server first sends as a challenge. The login fails when the
// client acknowledges it.
type deferredError struct {
	error
	challenge string
}

func (e *bearerExchange) claimed() Identity { return e.identity }

func (e *bearerExchange) step(ctx context.Context, message string) (challenge string, done bool, err error) {
	if len(message) > maxBearerMessageBytes {
		return "", false, errMalformedBearer
	}
	m := bearerMessage.FindStringSubmatch(message)
	if m == nil {
		return "", false, errMalformedBearer
	}
	authorizationID, auth := decodeName(m[1]), bearerAuth.FindStringSubmatch(m[2])
	if auth == nil {
		return "", false, errMalformedBearer
	}
	switch err = e.verify(ctx, auth[1]); {
	case errors.Is(err, bearer.ErrScope):
		err = deferredError{err, fmt.Sprintf(`{"status":"insufficient_scope", "scope":"[%s]"}`, strings.Join(e.validator.Scopes, ", "))}
	case err != nil:
		err = deferredError{err, `{"status":"invalid_token"}`}
	case authorizationID != "" && authorizationID != e.identity.User:
		err = publicError(fmt.Sprintf("Authentication failed: Client requested an authorization id (%.256s) that is different from the token's principal name (%.256s)",
			authorizationID, e.identity.User))
	}
	return "", err == nil, err
}

func (e *bearerExchange) verify(ctx context.Context, token string) error {
	holder, err := e.validator.Validate(ctx, token, time.UnixMilli(e.clock.NowMs()))
	e.identity = Identity{User: holder.Subject, Groups: holder.Groups, Lifetime: holder.Lifetime}
	return err
}
