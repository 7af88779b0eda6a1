package guard

import (
	"encoding/base64"
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/http/httptest"
	"net/url"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"sluice/internal/auth/oauth/oauthtest"
)

func http10(r *http.Request) { r.ProtoMinor = 0 }

// proxies are the ways in which a request from this host shows that it was passed on.
var proxies = map[string]change{
	"X-Forwarded-For": header("X-Forwarded-For", "192.0.2.1"),
	"Forwarded":       header("Forwarded", "for=192.0.2.1"),
	"X-Real-IP":       header("X-Real-IP", "192.0.2.1"),
	"Via":             header("Via", "1.1 proxy"),
	"claims loopback": header("X-Forwarded-For", "127.0.0.1"),
	"default nginx":   http10,
	"Istio":           from("127.0.0.6:1"),
}

func TestRemoteCallers_NeedALoginIfAnyListenerDoes(t *testing.T) {
	const inside = withSASL + "inter.broker.listener.name=PLAINTEXT "
	local, alice := from("127.0.0.1:1"), basic("alice", "hunter2")
	for _, settings := range []string{
		inside + "listeners=PLAINTEXT://:9092,SASL_SSL://:9093",
		inside + "listeners=PLAINTEXT://127.0.0.1:9092,SASL_SSL://:9093",
		withSASL + "listeners=PLAINTEXT://:9092,SASL_SSL://:9093",
	} {
		p := newPort(t, settings)
		p.expect(t, "POST /cluster", "401 login required")
		p.expect(t, "GET /session", `200 {"user":"","login_required":true`)
		p.expect(t, "POST /cluster", "200 alice", alice)
		p.expect(t, "POST /cluster", "200 ANONYMOUS", local)
		for name, proxy := range proxies {
			t.Run(name, func(t *testing.T) {
				p.expect(t, "POST /cluster", "401 login required", local, proxy)
				p.expect(t, "POST /cluster", "200 alice", local, proxy, alice, unencrypted)
			})
		}
	}
	newPort(t, "listeners=PLAINTEXT://:9092,SSL://:9093 ssl.client.auth=required").expect(t, "POST /cluster", "401")
	newPort(t, withSASL+"listeners=SSL://:9092,SASL_SSL://:9093 ssl.client.auth=requested").expect(t, "POST /cluster", "401")
	newPort(t, inside+"listeners=PLAINTEXT://:9092,SASL_SSL://:9093 sluice.admin.listener.name=plaintext").expect(t, "POST /cluster", "200 ANONYMOUS")
	for _, proxy := range proxies {
		newPort(t, "").expect(t, "POST /cluster", "200 ANONYMOUS", local, proxy) // a dev broker behind a port forwarder
		newPort(t, withACLs).expect(t, "POST /cluster", "403", local, proxy)
	}
}

func TestSessions_WorkBehindAProxyWithItsOwnLogin(t *testing.T) {
	p, proxy := newPort(t, withSASL), basic("proxy", "other")
	for range 12 {
		p.expect(t, "GET /session", `200 {"user":"","login_required":true`, proxy, header("User-Agent", "Gecko"))
	}
	p.expect(t, "GET /own", "200 alice", p.logIn(t), proxy)
	p.expect(t, "GET /session", "401", basic("alice", "wrong")) // a script checks its password
}

func TestSessions_LeaveTheLogoutToAProxyThatBringsTheLogin(t *testing.T) {
	const alice = `200 {"user":"alice","login_required":true,"methods":["password"]`
	p := newPort(t, withSASL+"sluice.admin.logout.url=/oauth2/sign_out")
	p.expect(t, "GET /session", alice+`,"proxy":{"logout_url":"/oauth2/sign_out"}}`, basic("alice", "hunter2"))
	p.expect(t, "GET /session", alice+"}", p.logIn(t), basic("proxy", "other"))
}

func TestSessions_OfNodesOnOneHostAreSeparate(t *testing.T) {
	jar, _ := cookiejar.New(nil)
	ports := map[string]*port{"/": newPort(t, withSASL), "/a/": newPort(t, withSASL), "/b/": newPort(t, withSASL)}
	at := func(path string) *url.URL { return &url.URL{Scheme: "https", Host: "proxy.test", Path: path} }
	for prefix, p := range ports {
		w := p.expect(t, `POST /session {"user":"alice","password":"hunter2","remember":true}`, "200", unencrypted, from("127.0.0.1:1"), header("X-Forwarded-Proto", "https"))
		cookie, err := http.ParseSetCookie(w.Header().Get("Set-Cookie"))
		if err != nil || !cookie.Secure {
			t.Errorf("%v, %v; want a secure cookie", cookie, err)
		}
		jar.SetCookies(at(prefix+"session"), []*http.Cookie{cookie})
	}
	for prefix, p := range ports {
		p.expect(t, "GET /own", "200 alice", func(r *http.Request) {
			for _, cookie := range jar.Cookies(at(prefix + "api/v1/own")) {
				r.AddCookie(cookie)
			}
		})
	}
}

func TestLogins_DoNotWaitForASlowIdentityProvider(t *testing.T) {
	provider := oauthtest.Start(t, time.Hour)
	var slow, ended atomic.Bool
	asked, release := make(chan struct{}, 1), make(chan struct{})
	jwks := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if slow.Load() {
			asked <- struct{}{}
			select {
			case <-release:
			case <-r.Context().Done():
			}
		}
		if response, err := http.Get(provider.JWKSURL); err == nil {
			io.Copy(w, response.Body)
			response.Body.Close()
		}
	}))
	defer jwks.Close()
	settings := withSASL + "sasl.enabled.mechanisms=SCRAM-SHA-256,OAUTHBEARER "
	for key, value := range provider.Settings() {
		settings += key + "=" + value + " "
	}
	p := newPort(t, settings+"sasl.oauthbearer.jwks.endpoint.url="+jwks.URL)
	slow.Store(true)

	unknownKey := base64.RawURLEncoding.EncodeToString([]byte(`{"alg":"ES256","kid":"new"}`)) + ".e30.c2ln"
	var started, waiting sync.WaitGroup
	for range 8 {
		started.Add(1)
		waiting.Go(func() {
			p.expect(t, "GET /own", "401", header("Authorization", "Bearer "+unknownKey), func(*http.Request) { started.Done() })
			ended.Store(true)
		})
	}
	started.Wait()
	<-asked
	p.expect(t, "GET /own", "200 alice", basic("alice", "hunter2"))
	p.expect(t, "GET /own", "200 bob", header("Authorization", "Bearer "+provider.Token("bob", nil)))
	if ended.Load() {
		t.Error("the logins waited until the request to the provider timed out")
	}
	close(release)
	waiting.Wait()
}
