package guard

import (
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"sluice/broker/config"
	"sluice/broker/security/audit"
	"sluice/broker/security/authn"
	"sluice/broker/security/authz"
	"sluice/internal/auth/acl"
	"sluice/internal/auth/oauth/oauthtest"
	"sluice/internal/clock"
	"sluice/protocol/logrecord"
)

const (
	withSASL = "listeners=SASL_SSL://:9093 inter.broker.listener.name=SASL_SSL sasl.enabled.mechanisms=SCRAM-SHA-256 sasl.mechanism.inter.broker.protocol=SCRAM-SHA-256 "
	withTLS  = "listeners=SSL://:9093 inter.broker.listener.name=SSL ssl.client.auth=required ssl.principal.mapping.rules=RULE:^CN=(a.*)$/$1/ "
	withACLs = "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer super.users=User:admin;User:ANONYMOUS "
)

// The limits that docs/reference/security.md states.
const maxSessionsPerUser = 16

// port is an admin port on which every user has the same password.
type port struct {
	*http.ServeMux
	guard    Guard
	password *logrecord.UserScramCredentialRecord
	node     Security
	logs     *observer.ObservedLogs
}

func (p *port) ScramCredential(string, int8) *logrecord.UserScramCredentialRecord { return p.password }
func (p *port) DelegationToken(string) *logrecord.DelegationTokenRecord           { return nil }

func newPort(t *testing.T, settings string) *port {
	t.Helper()
	c, _, err := config.Load(config.Sources{Profile: config.DevProfile(), Overrides: pairs(settings)})
	if err != nil {
		t.Fatalf("%s: %v", settings, err)
	}
	core, logs := observer.New(zap.InfoLevel)
	p := &port{ServeMux: http.NewServeMux(), logs: logs, node: Security{Started: true, Audit: audit.New(zap.New(core), clock.System())}}
	if p.password, err = authn.ParseCredential("SCRAM-SHA-256=[name=any,password=hunter2]"); err != nil {
		t.Fatal(err)
	}
	p.node.Authenticator, err = authn.New(t.Context(), authn.Options{
		Config: c, Credentials: func() authn.Credentials { return p }, Clock: clock.System(), Log: zap.NewNop(), Audit: p.node.Audit,
	})
	if err != nil {
		t.Fatal(err)
	}
	if c.AuthorizerClassName != "" {
		p.node.Authorizer = authz.New(c.ACLPolicy(), p.node.Audit)
		p.node.Authorizer.Load(func() *acl.Index { return new(acl.Index) })
	}
	g, err := New(c, Options{Address: ":9644", Config: func() *config.Broker { return c }, Security: func() Security { return p.node }})
	if err != nil {
		t.Fatal(err)
	}
	p.guard = g
	g.MountSessions(p.Handle)
	who := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { _, _ = fmt.Fprint(w, CallerOf(r.Context()).User) })
	p.Handle("/cluster", g.Require(Destroy, who))
	p.Handle("/own", g.AsCaller(Read, who))
	p.Handle("/stream", g.AsCaller(Read, http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() })))
	return p
}

type change = func(*http.Request)

// expect sends "METHOD PATH [BODY]" over TLS from another host. want starts "STATUS BODY".
func (p *port) expect(t *testing.T, request, want string, changes ...change) *httptest.ResponseRecorder {
	t.Helper()
	parts := strings.SplitN(request+" ", " ", 3)
	r, w := httptest.NewRequest(parts[0], "https://localhost:9644"+parts[1], strings.NewReader(parts[2])), httptest.NewRecorder()
	for _, change := range changes {
		change(r)
	}
	p.ServeHTTP(w, r)
	if got := fmt.Sprint(w.Code, " ", w.Body); !strings.HasPrefix(got, want) {
		t.Errorf("%s: got %q, want %q", request, got, want)
	}
	return w
}

func (p *port) logIn(t *testing.T) change {
	t.Helper()
	w := p.expect(t, `POST /session {"user":"alice","password":"hunter2"}`, `200 {"user":"alice"`)
	cookie, err := http.ParseSetCookie(w.Header().Get("Set-Cookie"))
	if err != nil || !cookie.HttpOnly || !cookie.Secure || cookie.SameSite != http.SameSiteStrictMode {
		t.Fatal(cookie, err)
	}
	return func(r *http.Request) { r.AddCookie(cookie) }
}

func basic(user, password string) change {
	return func(r *http.Request) { r.SetBasicAuth(user, password) }
}
func header(name, value string) change { return func(r *http.Request) { r.Header.Set(name, value) } }
func from(address string) change       { return func(r *http.Request) { r.RemoteAddr = address } }
func unencrypted(r *http.Request)      { r.TLS = nil }

func certificate(name string) change {
	subject, _ := asn1.Marshal(pkix.Name{CommonName: name}.ToRDNSequence())
	return func(r *http.Request) {
		r.TLS = &tls.ConnectionState{VerifiedChains: [][]*x509.Certificate{{{RawSubject: subject}}}}
	}
}

func TestLogins_AdmitWhomTheListenerWould(t *testing.T) {
	provider := oauthtest.Start(t, time.Hour)
	withOAuth := withSASL + "sasl.enabled.mechanisms=SCRAM-SHA-256,OAUTHBEARER "
	for key, value := range provider.Settings() {
		withOAuth += key + "=" + value + " "
	}
	const (
		openInside = "listeners=PLAINTEXT://:9092,SASL_SSL://:9093 inter.broker.listener.name=PLAINTEXT "
		mutual     = "listener.name.sasl_ssl.ssl.client.auth=required"
	)
	alice, admin := basic("alice", "hunter2"), basic("admin", "hunter2")
	check := func(settings, path, want string, changes ...change) {
		t.Helper()
		newPort(t, settings).expect(t, "GET "+path, want, changes...)
	}
	check(withSASL, "/own", "401 login required")
	check(withSASL, "/cluster", "200 alice", alice)
	check(withSASL, "/own", "401 login failed", basic("alice", "wrong"))
	check(withSASL, "/own", "401 login failed", basic("alice", ""))
	check(withSASL, "/own", "401 login failed", basic("", "hunter2"))
	check(withSASL, "/own", "401 login failed", header("Authorization", "Bearer "+provider.Token("alice", nil)))
	check(withSASL, "/own", "403 logins need TLS", alice, unencrypted)
	check(withSASL, "/own", "200 alice", alice, unencrypted, from("127.0.0.1:1"))
	check(withSASL+"listeners=SASL_SSL://localhost:9093", "/own", "403 listener", alice)
	check(withSASL+"delete.topic.enable=false", "/cluster", "403", alice)
	check(withSASL+mutual, "/own", "403", alice)
	check(withSASL+mutual, "/own", "401", certificate("admin"))
	check(withSASL+mutual, "/own", "200 alice", alice, certificate("admin"))
	check(withOAuth, "/own", "200 alice", header("Authorization", "bearer "+provider.Token("alice", nil)))
	check(withOAuth, "/own", "401", header("Authorization", "Bearer "+provider.Token("alice", map[string]any{"exp": 1})))
	check(withTLS, "/own", "200 alice", certificate("alice"))
	check(withTLS, "/own", "401 login failed", certificate("bob"))
	check(withTLS, "/own", "401 login required", alice)
	check(withSASL+withACLs, "/own", "200 alice", alice)
	check(withSASL+withACLs, "/cluster", "403 User:alice needs", alice)
	check(withSASL+withACLs, "/cluster", "200 admin", admin)
	check(withSASL+openInside, "/cluster", "401")
	check(withSASL+openInside+withACLs, "/cluster", "401")
	check(withSASL+openInside+withACLs+"sluice.admin.listener.name=plaintext", "/cluster", "200 ANONYMOUS")
	check(withACLs+"listeners=PLAINTEXT://:9092 super.users=User:admin", "/cluster", "403 User:ANONYMOUS needs", admin)

	starting := newPort(t, withSASL)
	starting.node.Started = false
	starting.expect(t, "GET /own", "503", alice)
}

func TestLogins_AreAudited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, admin := newPort(t, withSASL+withACLs), basic("admin", "hunter2")
		for range 12 {
			p.expect(t, "GET /own", "401", basic("admin", "hunter3"))
		}
		p.expect(t, "POST /cluster", "200", admin)
		p.expect(t, "POST /cluster", "403", basic("alice", "hunter2"))
		for message, want := range map[string]int{"login failed": 12, "administrative change": 1, "access denied": 1} {
			if got := p.logs.FilterMessage(message).Len(); got != want {
				t.Errorf("%d lines of %q, want %d", got, message, want)
			}
		}
		if strings.Contains(fmt.Sprint(p.logs.All()), "hunter") {
			t.Error("a password was logged")
		}
	})
}

func TestSessions_End(t *testing.T) {
	for name, end := range map[string]func(*testing.T, *port, change){
		"logout":       func(t *testing.T, p *port, cookie change) { p.expect(t, "DELETE /session", `200 {"user":""`, cookie) },
		"expiry":       func(*testing.T, *port, change) { <-time.After(time.Minute + time.Second) },
		"user deleted": func(_ *testing.T, p *port, _ change) { p.password = nil },
		"newer sessions": func(t *testing.T, p *port, _ change) {
			for range maxSessionsPerUser {
				p.logIn(t)
			}
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			p := newPort(t, withSASL+"connections.max.reauth.ms=60000")
			p.expect(t, "GET /session", `200 {"user":"","login_required":true,"methods":["password"]}`)
			cookie, ended := p.logIn(t), false
			p.expect(t, "GET /own", "200 alice", cookie)
			p.expect(t, "POST /cluster", "403", cookie, header("Origin", "https://other.example"))
			go func() {
				p.expect(t, "GET /stream", "200", cookie)
				ended = true
			}()
			synctest.Wait()
			end(t, p, cookie)
			p.expect(t, "GET /own", "401", cookie)
			if synctest.Wait(); !ended {
				t.Errorf("%s: the stream outlived the session", name)
			}
		})
	}
}
