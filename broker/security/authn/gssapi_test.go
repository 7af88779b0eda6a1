package authn

import (
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/sasl"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"sluice/internal/auth/kerberos"
	"sluice/internal/auth/kerberos/kerberostest"
	"sluice/internal/java"
)

const gssapiKey = "listener.name.s.gssapi.sasl.jaas.config"

type testRealm struct {
	*kerberostest.Realm
	t       *testing.T
	environ []string
	jaas    string // of the broker
}

func startRealm(t *testing.T) testRealm {
	realm := kerberostest.NewRealm(t)
	kdc, _ := realm.StartKDC()
	return testRealm{realm, t, []string{realm.Config(kdc)}, kerberostest.JAAS("kafka/host", realm.Keytab("broker", realm.Add("kafka/host")))}
}

func (r testRealm) options(settings ...string) (Options, *observer.ObservedLogs) {
	o := options(r.t, append([]string{gssapiKey + "=" + r.jaas}, settings...)...)
	core, logs := observer.New(zap.InfoLevel)
	o.Environ, o.Log = r.environ, zap.New(core)
	return o, logs
}

// begin returns the first token of a new principal.
func (r testRealm) begin(principal string) (sasl.Session, []byte) {
	r.t.Helper()
	config, _ := kerberos.LoadConfig(r.environ)
	client, err := kerberos.NewClient(config, kerberos.Login{Principal: principal, Keytab: r.Keytab("client", r.Add(principal))}, nil)
	if err != nil {
		r.t.Fatal(err)
	}
	session, token, err := client.Authenticate(r.t.Context(), "host:2")
	if err != nil {
		r.t.Fatal(err)
	}
	return session, token
}

func (r testRealm) logIn(s *Session, principal string) error {
	session, token := r.begin(principal)
	if err := s.Begin("GSSAPI"); err != nil {
		return err
	}
	challenge, err := s.Step(r.t.Context(), token)
	if err != nil || s.Authenticated() {
		r.t.Fatalf("after the ticket: authenticated %v, %v", s.Authenticated(), err)
	}
	_, token, _ = session.Challenge(challenge)
	_, err = s.Step(r.t.Context(), token)
	return err
}

func TestGSSAPI_Reauthentication(t *testing.T) {
	r := startRealm(t)
	o, _ := r.options("listener.name.s.gssapi.connections.max.reauth.ms=60000")
	s := newSession(t, o)
	for _, principal := range []string{"alice", "alice/laptop"} {
		if err := r.logIn(s, principal); err != nil || s.Identity() != (Identity{User: "alice", Lifetime: time.Minute}) {
			t.Errorf("%s: %+v, %v", principal, s.Identity(), err)
		}
	}
	if err := r.logIn(s, "bob"); err == nil || !strings.Contains(s.Message(err), "Cannot change principals") {
		t.Errorf("another user: %v", err)
	}
}

func TestGSSAPI_RefusalOfTheRulesIsAudited(t *testing.T) {
	r := startRealm(t)
	o, logs := r.options("listener.name.s.sasl.kerberos.principal.to.local.rules=RULE:[2:$2]/U")
	s := newSession(t, o)
	if err := r.logIn(s, "app/shop"); err != nil || s.Identity().User != "SHOP" {
		t.Errorf("%+v, %v", s.Identity(), err)
	}
	s = newSession(t, o)
	err := r.logIn(s, "alice")
	if err == nil || s.Authenticated() || strings.Contains(s.Message(err), "rule") {
		t.Fatalf("no rule: %v", err)
	}
	s.Reject(t.Context(), err)
	if logs.FilterField(zap.String("principal", "User:alice@EXAMPLE.TEST")).FilterField(zap.String("mechanism", "GSSAPI")).Len() != 1 {
		t.Errorf("logged %v", logs.All())
	}
}

func TestGSSAPI_ListenersShareTheReplayCache(t *testing.T) {
	r := startRealm(t)
	o, _ := r.options("listeners=PLAINTEXT://:1,S://:2,T://:3", "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,S:SASL_SSL,T:SASL_SSL",
		"listener.name.t.gssapi.sasl.jaas.config="+r.jaas)
	a, err := New(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	_, token := r.begin("alice")
	for _, listener := range []string{"S", "T"} {
		s := a.NewSession(listener, netip.IPv6Loopback())
		s.Begin("GSSAPI")
		if _, err := s.Step(t.Context(), token); (err != nil && strings.Contains(err.Error(), "replay")) != (listener == "T") {
			t.Errorf("%s: %v", listener, err)
		}
	}
	if passwords, tokens := a.Accepts("T"); passwords || tokens {
		t.Error("a listener with only Kerberos claims to check the logins of HTTP callers")
	}
}

// Configurations that name GSSAPI without a working set-up start with the release, so they must start.
func TestGSSAPI_FaultsStopOnlyAListenerWithoutAnotherMechanism(t *testing.T) {
	r := startRealm(t)
	for setting, want := range map[string]string{
		gssapiKey + "=":                    "set " + gssapiKey,
		gssapiKey + "=nonsense":            "invalid JAAS",
		gssapiKey + "=my.Module required;": "cannot run Java",
		gssapiKey + "=" + java.KerberosModule + " required useTicketCache=true;":  "needs useKeyTab=true",
		gssapiKey + "=" + kerberostest.JAAS("kafka/host", "missing"):              "cannot read the keytab",
		gssapiKey + "=" + strings.Replace(r.jaas, "kafka/host", "kafka/other", 1): "no AES key of kafka/other",
		"sasl.kerberos.principal.to.local.rules=RULE:[1]":                         "rule 1",
	} {
		o, logs := r.options(setting)
		if got := newSession(t, o).Mechanisms(); len(got) != 1 || got[0] != "PLAIN" || logs.FilterMessage("disabling SASL mechanism").Len() != 1 {
			t.Errorf("%s: mechanisms %v, logged %v", setting, got, logs.All())
		}
		o, _ = r.options(setting, "sasl.enabled.mechanisms=GSSAPI")
		if _, err := New(t.Context(), o); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", setting, err, want)
		}
	}
}
