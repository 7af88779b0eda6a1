package doctor

import (
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/cmd/sluice/internal/cli/connect"
)

// loginFailure is what is known about a missing or refused login.
type loginFailure struct {
	security connect.Security
	err      error
	offered  []string     // the listener's mechanisms; empty if unknown
	claims   *tokenClaims // of the access token, if it is a JWT
	at       time.Time
}

type tokenClaims struct {
	Sub, Iss string
	Aud      json.RawMessage
	Exp, Nbf float64
}

func (p *prober) examineLogin(ctx context.Context, target connect.Target, err error) *loginFailure {
	f := &loginFailure{security: target.Security, err: err, offered: p.offeredMechanisms(ctx, target), at: time.Now()}
	if token, err := target.Security.AccessToken(ctx); err == nil {
		f.claims = readClaims(token)
	}
	return f
}

// offeredMechanisms sends a handshake and no credentials. Every response lists the mechanisms.
// It names the caller's mechanism, because the broker would log any disabled one as a failed login
// and so hide the real reason.
func (p *prober) offeredMechanisms(ctx context.Context, target connect.Target) []string {
	handshake := &kmsg.SASLHandshakeRequest{Mechanism: cmp.Or(target.Security.Mechanism, "PLAIN")}
	target.Security.Mechanism = ""
	c, err := target.Client(p.step, kgo.RequestRetries(0))
	if err != nil {
		return nil
	}
	defer c.Close()
	response, err := handshake.RequestWith(ctx, c.SeedBrokers()[0])
	if err != nil {
		return nil
	}
	return response.SupportedMechanisms
}

// readClaims decodes a JWT without verifying it. It returns nil for other tokens.
func readClaims(token string) *tokenClaims {
	parts := strings.Split(token, ".")
	if len(parts) != 3 {
		return nil
	}
	var claims tokenClaims
	if payload, err := base64.RawURLEncoding.DecodeString(parts[1]); err != nil || json.Unmarshal(payload, &claims) != nil {
		return nil
	}
	return &claims
}

// advice says what to change. Without a failure to go by, it returns fallback.
func (f *loginFailure) advice(fallback string) string {
	if f == nil {
		return fallback
	}
	switch s := f.security; {
	case errors.Is(f.err, kerr.IllegalSaslState):
		return "this listener has no SASL: leave out the --sasl flags (security.protocol=PLAINTEXT or SSL), or use the port of a SASL listener"
	case len(f.offered) == 0:
		return fallback
	case s.Mechanism == "":
		return fmt.Sprintf("the listener offers %q: %s", f.offered, fallback)
	case !slices.Contains(f.offered, s.Mechanism):
		return fmt.Sprintf("the listener offers %q, not %s: change --sasl-mechanism (sasl.mechanism)", f.offered, s.Mechanism)
	case s.Mechanism == "OAUTHBEARER":
		return f.tokenAdvice()
	case s.Mechanism == "GSSAPI":
		return "the KDC issued a ticket, so check that the broker's keytab has the current AES key of the service (compare `kvno` with `klist -ke`), " +
			"that the clocks agree, and that sasl.kerberos.principal.to.local.rules covers the principal; the broker's log gives the reason"
	case s.DelegationToken:
		return "check the token's id and base64 HMAC, that it has not expired, and that all nodes have the same delegation.token.secret.key"
	case s.Mechanism == "PLAIN":
		return fmt.Sprintf("check the password against the broker's --user flag or the option user_%s in the listener's JAAS; users from `sluice user` log in by SCRAM (the listener offers %q)", s.User, f.offered)
	default:
		return fmt.Sprintf("check the password, and with `sluice user list` that %s has a %s credential: each mechanism has its own", s.User, s.Mechanism)
	}
}

func (f *loginFailure) tokenAdvice() string {
	date := func(seconds float64) string { return time.Unix(int64(seconds), 0).UTC().Format(time.RFC3339) }
	switch c, now := f.claims, float64(f.at.Unix()); {
	case c == nil:
		return "the token is not a JWT: use the provider's access_token, and request it in JWT format"
	case c.Exp == 0:
		return "the token has no exp claim: request one that expires"
	case c.Exp <= now:
		return "the token expired at " + date(c.Exp) + ": get a new one, or use --sasl-token-url"
	case c.Nbf > now:
		return "the token is not valid before " + date(c.Nbf) + ": check the clocks"
	case c.Sub == "":
		return fmt.Sprintf("the token has no sub claim: request one, or set the broker's sasl.oauthbearer.sub.claim.name. If that is set, compare "+
			"the issuer %q and the audience %#q with the broker's; its log gives the reason", c.Iss, string(c.Aud))
	default:
		return fmt.Sprintf("the token of %q has the issuer %q and the audience %#q: compare them with the broker's sasl.oauthbearer.expected.issuer "+
			"and .audience, and check that its JWKS has the signing key; the broker's log gives the reason", c.Sub, c.Iss, string(c.Aud))
	}
}
