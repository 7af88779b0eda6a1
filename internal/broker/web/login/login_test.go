package login

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"

	"go.uber.org/zap"

	"sluice/broker/config"
	"sluice/internal/base/clock"
	"sluice/internal/broker/security/authn"
	"sluice/protocol/logrecord"
)

// The tests of package guard cover the logins of the admin port as a whole.

// node has the SCRAM user alice, and the PLAIN user bob.
type node struct {
	*testing.T
	*Checker
	config        *config.Broker
	authenticator *authn.Authenticator
	alice         *logrecord.UserScramCredentialRecord
}

func (n *node) DelegationToken(string) *logrecord.DelegationTokenRecord { return nil }
func (n *node) ScramCredential(user string, _ int8) *logrecord.UserScramCredentialRecord {
	return map[string]*logrecord.UserScramCredentialRecord{"alice": n.alice}[user]
}

func newNode(t *testing.T) *node {
	n := &node{T: t}
	n.setAlice("hunter2")
	n.start("hunter2")
	listener, _ := SelectListener(n.config, "")
	n.Checker = NewChecker(Options{
		Listener: listener, Config: func() *config.Broker { return n.config },
		Authenticator: func() (*authn.Authenticator, bool) { return n.authenticator, true },
	})
	return n
}

func (n *node) setAlice(password string) {
	var err error
	if n.alice, err = authn.ParseCredential("SCRAM-SHA-256=[name=alice,password=" + password + "]"); err != nil {
		n.Fatal(err)
	}
}

func (n *node) start(bobsPassword string) {
	var err error
	n.config, _, err = config.Load(config.Sources{Profile: config.DevProfile(), Overrides: map[string]string{
		"listeners": "SASL_PLAINTEXT://:9092", "inter.broker.listener.name": "SASL_PLAINTEXT",
		"sasl.enabled.mechanisms": "SCRAM-SHA-256,PLAIN", "sasl.mechanism.inter.broker.protocol": "PLAIN",
		"listener.name.sasl_plaintext.plain.sasl.jaas.config": "org.apache.kafka.common.security.plain.PlainLoginModule required " +
			`username="node" password="node" user_bob="` + bobsPassword + `";`,
	}})
	if err != nil {
		n.Fatal(err)
	}
	n.authenticator, err = authn.New(n.Context(), authn.Options{
		Config: n.config, Credentials: func() authn.Credentials { return n }, Clock: clock.System(), Log: zap.NewNop(),
	})
	if err != nil {
		n.Fatal(err)
	}
}

func (n *node) expect(user, password string, want error) {
	n.Helper()
	r := httptest.NewRequest(http.MethodGet, "/", nil)
	r.SetBasicAuth(user, password)
	if found, err := n.Identify(r); !errors.Is(err, want) || err == nil && found.User != user {
		n.Errorf("%s with %s: got %q, %v; want %v", user, password, found.User, err, want)
	}
}

func TestCache_SavesTheHashing(t *testing.T) {
	n := newNode(t)
	n.expect("alice", "hunter2", nil)
	n.alice.Salt = []byte("any further derivation gives another key")
	n.expect("alice", "hunter3", ErrInvalid)
	n.expect("carol", "hunter2", ErrInvalid)
	n.expect("alice", "hunter2", nil)
	if kept := string(n.passwords.byUser["alice"].digest) + fmt.Sprint(n.passwords.byUser); strings.Contains(kept, "hunter") {
		t.Errorf("the cache holds %q", kept)
	}
}

func TestCache_FollowsTheAccounts(t *testing.T) {
	n := newNode(t)
	n.expect("alice", "hunter2", nil)
	n.setAlice("changed")
	n.expect("alice", "hunter2", ErrInvalid)
	n.expect("alice", "changed", nil)
	n.alice = nil
	n.expect("alice", "changed", ErrInvalid)

	n.expect("bob", "hunter2", nil)
	n.start("changed")
	n.expect("bob", "hunter2", ErrInvalid)
	n.expect("bob", "changed", nil)
}

func TestCache_DoesNotLiftTheLimitOnFailures(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t)
		n.expect("bob", "hunter2", nil)
		for range maxAccountFailures {
			n.expect("bob", "guess", ErrInvalid)
		}
		n.expect("bob", "hunter2", ErrTooManyFailures)
	})
}

func TestCache_IsBounded(t *testing.T) {
	p := newPasswordCache()
	for i := range 2 * maxCachedUsers {
		p.put(fmt.Sprint(i), verifiedPassword{digest: []byte{1}})
		if len(p.byUser) != min(i+1, maxCachedUsers) || p.get(fmt.Sprint(i)).digest == nil {
			t.Fatalf("%d entries after user %d", len(p.byUser), i)
		}
	}
}

func TestAttempts_AreBoundedAndStayLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newAttempts()
		fail := func(source int) error {
			from := netip.AddrFrom4([4]byte{10, byte(source >> 16), byte(source >> 8), byte(source)})
			_, err := a.try(t.Context(), from, claim{byPassword, "alice"}, func() (authn.Login, error) { return authn.Login{}, ErrInvalid })
			return err
		}
		for source := range maxTracked + maxAccountFailures {
			if err := fail(source); !errors.Is(err, ErrInvalid) {
				t.Fatalf("source %d: %v", source, err)
			}
		}
		if err := fail(2 * maxTracked); !errors.Is(err, ErrTooManyFailures) {
			t.Errorf("a source that is not tracked: %v", err)
		}
		if len(a.byAccount) != maxTracked || len(a.bySource) != maxTracked+1 {
			t.Errorf("%d accounts and %d sources", len(a.byAccount), len(a.bySource))
		}
	})
}
