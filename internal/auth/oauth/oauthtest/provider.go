// Package oauthtest runs an identity provider on loopback, for tests.
package oauthtest

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"encoding/json"
	"maps"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
)

// The default claims, and the secret of every client.
const (
	Issuer   = "https://issuer.example"
	Audience = "kafka"
	Secret   = "client-secret"
)

// Provider serves a key set and a token endpoint. A token's subject is the client id.
type Provider struct {
	JWKSURL, TokenURL string
	KeyRequests       atomic.Int64
	Down              atomic.Bool // makes every request fail

	t        testing.TB
	lifetime time.Duration
	key      atomic.Pointer[jose.JSONWebKey]
}

// Start runs a provider, whose tokens have the given lifetime, until the test ends.
func Start(t testing.TB, lifetime time.Duration) *Provider {
	t.Helper()
	p := &Provider{t: t, lifetime: lifetime}
	p.Rotate()
	server := httptest.NewServer(http.HandlerFunc(p.serve))
	t.Cleanup(server.Close)
	p.JWKSURL, p.TokenURL = server.URL+"/jwks", server.URL+"/token"
	return p
}

// Settings returns the broker configs that accept this provider's tokens.
func (p *Provider) Settings() map[string]string {
	return map[string]string{
		"sasl.oauthbearer.jwks.endpoint.url": p.JWKSURL,
		"sasl.oauthbearer.expected.audience": Audience,
		"sasl.oauthbearer.expected.issuer":   Issuer,
	}
}

// Rotate replaces the signing key.
func (p *Provider) Rotate() {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	p.check(err)
	p.key.Store(&jose.JSONWebKey{Key: key, KeyID: rand.Text(), Algorithm: string(jose.ES256), Use: "sig"})
}

// KeySet returns the current JWKS document.
func (p *Provider) KeySet() []byte {
	document, err := json.Marshal(jose.JSONWebKeySet{Keys: []jose.JSONWebKey{p.key.Load().Public()}})
	p.check(err)
	return document
}

// Token signs a token. overrides replace the default claims; a nil value removes one.
func (p *Provider) Token(subject string, overrides map[string]any) string {
	now := time.Now()
	claims := map[string]any{"sub": subject, "iss": Issuer, "aud": Audience, "iat": now.Unix(), "exp": now.Add(p.lifetime).Unix()}
	maps.Copy(claims, overrides)
	maps.DeleteFunc(claims, func(_ string, value any) bool { return value == nil })
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.ES256, Key: p.key.Load()}, nil)
	p.check(err)
	token, err := jwt.Signed(signer).Claims(claims).Serialize()
	p.check(err)
	return token
}

func (p *Provider) serve(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	switch id, secret, _ := r.BasicAuth(); {
	case p.Down.Load():
		w.WriteHeader(http.StatusServiceUnavailable)
	case r.URL.Path == "/jwks":
		p.KeyRequests.Add(1)
		_, _ = w.Write(p.KeySet())
	case secret != Secret || r.FormValue("grant_type") != "client_credentials":
		w.WriteHeader(http.StatusUnauthorized)
		_ = json.NewEncoder(w).Encode(map[string]string{"error": "invalid_client", "error_description": r.FormValue("client_secret")})
	default:
		_ = json.NewEncoder(w).Encode(map[string]any{"access_token": p.Token(id, nil), "token_type": "Bearer", "expires_in": int(p.lifetime.Seconds())})
	}
}

func (p *Provider) check(err error) {
	if err != nil {
		p.t.Error(err)
	}
}
