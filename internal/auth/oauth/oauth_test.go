package oauth

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"sluice/internal/auth/oauth/oauthtest"
)

func TestGrant(t *testing.T) {
	p := oauthtest.Start(t, time.Hour)
	source := func(url, secret string, factor float64) Source {
		return Grant{URL: url, ClientID: "a", ClientSecret: secret, RefreshFactor: factor, HTTP: NewHTTPClient(nil)}.Source()
	}
	get := func(s Source) string {
		token, err := s(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		return token
	}
	if _, err := source(p.TokenURL, "hunter2", 0)(t.Context()); err == nil || !strings.Contains(err.Error(), "invalid_client") || strings.Contains(err.Error(), "hunter2") {
		t.Errorf("wrong secret: %v", err)
	}
	elsewhere := httptest.NewServer(http.RedirectHandler(p.TokenURL, http.StatusTemporaryRedirect))
	defer elsewhere.Close()
	if _, err := source(elsewhere.URL, oauthtest.Secret, 0)(t.Context()); err == nil || !strings.Contains(err.Error(), "another origin") {
		t.Errorf("redirect: %v", err)
	}
	caching, eager := source(p.TokenURL, oauthtest.Secret, DefaultRefreshFactor), source(p.TokenURL, oauthtest.Secret, 0)
	if first := get(caching); first != get(caching) {
		t.Error("a fresh token was replaced")
	}
	first, second := get(eager), get(eager)
	if p.Down.Store(true); first == second || get(eager) != second {
		t.Error("want a new token when one is due, and the last one during an outage")
	}
}

func TestGrant_WithoutExpiresIn_UsesTheTokensExpiry(t *testing.T) {
	p := oauthtest.Start(t, time.Hour)
	endpoint := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprintf(w, `{"access_token":%q,"token_type":"Bearer"}`, p.Token("a", nil))
	}))
	defer endpoint.Close()
	source := Grant{URL: endpoint.URL, RefreshFactor: DefaultRefreshFactor, HTTP: NewHTTPClient(nil)}.Source()
	first, err := source(t.Context())
	if second, _ := source(t.Context()); err != nil || first != second {
		t.Errorf("the token was not cached: %v", err)
	}
}
