// Package oauth obtains the access tokens with which nodes and commands log in by OAUTHBEARER.
// Every Source is safe for concurrent use, and no error contains a token or a secret.
package oauth

import (
	"context"
	"crypto/tls"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"golang.org/x/oauth2"
	"golang.org/x/oauth2/clientcredentials"

	"sluice/internal/textfile"
)

const (
	// MaxTokenBytes limits an access token.
	MaxTokenBytes = 64 << 10
	// DefaultRefreshFactor is Kafka's default of sasl.login.refresh.window.factor.
	DefaultRefreshFactor = 0.8

	requestTimeout = 10 * time.Second
	maxRedirects   = 5
)

// A Source returns a current access token.
type Source func(context.Context) (string, error)

// File reads the token from a file for each login, so that another process can replace it.
func File(path string) Source {
	return func(context.Context) (string, error) {
		content, err := textfile.ReadFile(path, MaxTokenBytes)
		if err != nil {
			return "", fmt.Errorf("cannot read the token: %w", err)
		}
		words := strings.Fields(string(content))
		if len(words) != 1 || strings.ContainsAny(words[0], `{"`) {
			return "", fmt.Errorf("%s must contain the access token and nothing else", path)
		}
		return words[0], nil
	}
}

// ParseEndpoint checks an http, https or file URL. For a file URL, it also returns the path.
func ParseEndpoint(endpoint string) (u *url.URL, path string, err error) {
	u, err = url.Parse(endpoint)
	switch {
	case err != nil:
	case u.Scheme == "file" && (u.Host == "" || u.Host == "localhost") && u.Path+u.Opaque != "":
		if path = u.Path + u.Opaque; filepath.VolumeName(path[1:]) != "" { // file:///C:/keys.json
			path = path[1:]
		}
		return u, path, nil
	case (u.Scheme == "http" || u.Scheme == "https") && u.Host != "":
		return u, "", nil
	}
	return nil, "", errors.New("want https://HOST/PATH, http://HOST/PATH or file:///PATH")
}

// NewHTTPClient returns a client for an identity provider. It follows redirects only within the
// same origin. A nil secure trusts the system's authorities.
func NewHTTPClient(secure *tls.Config) *http.Client {
	return &http.Client{
		Timeout:   requestTimeout,
		Transport: &http.Transport{Proxy: http.ProxyFromEnvironment, TLSClientConfig: secure, DisableKeepAlives: true},
		CheckRedirect: func(next *http.Request, via []*http.Request) error {
			if first := via[0].URL; len(via) > maxRedirects || next.URL.Scheme != first.Scheme || next.URL.Host != first.Host {
				return errors.New("redirected to another origin, or too often: configure the final URL")
			}
			return nil
		},
	}
}

// Grant describes the client credentials grant (RFC 6749, section 4.4).
type Grant struct {
	URL, ClientID, ClientSecret, Scope string
	RefreshFactor                      float64 // the part of a token's lifetime during which it is reused
	HTTP                               *http.Client
}

// Source returns a source that caches its token, and keeps using an unexpired one while the
// endpoint fails.
func (g Grant) Source() Source {
	endpoint := &clientcredentials.Config{TokenURL: g.URL, ClientID: g.ClientID, ClientSecret: g.ClientSecret, Scopes: strings.Fields(g.Scope)}
	var (
		mu        sync.Mutex
		cached    oauth2.Token
		refreshAt time.Time
	)
	return func(ctx context.Context) (string, error) {
		mu.Lock()
		defer mu.Unlock()
		now := time.Now()
		if now.Before(refreshAt) {
			return cached.AccessToken, nil
		}
		switch token, err := endpoint.Token(context.WithValue(ctx, oauth2.HTTPClient, g.HTTP)); {
		case err == nil:
			cached = *token
			if cached.Expiry.IsZero() { // expires_in is optional
				cached.Expiry = expiryOf(cached.AccessToken)
			}
		case !time.Now().Before(cached.Expiry):
			return "", describe(err)
		}
		if left := cached.Expiry.Sub(now); left > 0 {
			refreshAt = now.Add(time.Duration(float64(left) * min(g.RefreshFactor, 1)))
		}
		return cached.AccessToken, nil
	}
}

// expiryOf returns a JWT's exp claim, unverified, or the zero time.
func expiryOf(token string) time.Time {
	_, rest, _ := strings.Cut(token, ".")
	encoded, _, _ := strings.Cut(rest, ".")
	payload, err := base64.RawURLEncoding.DecodeString(strings.TrimRight(encoded, "="))
	var claims struct{ Exp *float64 }
	if err != nil || json.Unmarshal(payload, &claims) != nil || claims.Exp == nil {
		return time.Time{}
	}
	return time.Unix(int64(*claims.Exp), 0)
}

// describe omits the response body, which may echo the secret. It does not wrap, so that callers do
// not mistake a network error for the broker's.
func describe(err error) error {
	if refusal, ok := errors.AsType[*oauth2.RetrieveError](err); ok {
		return fmt.Errorf("the token endpoint responded with status %d %.64q", refusal.Response.StatusCode, refusal.ErrorCode)
	}
	return errors.New("the token request failed: " + err.Error())
}
