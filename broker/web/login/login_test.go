package login

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"

	"sluice/broker/config"
	"sluice/broker/security/authn"
	"sluice/internal/clock"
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

func TestFailures_AreDelayedAndLockNobodyOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, began := newNode(t), time.Now()
		for range 200 {
			n.expect("bob", "previous", ErrInvalid)
			n.expect("bob", "hunter2", nil)
		}
		if passed := time.Since(began); passed != 200*100*time.Millisecond {
			t.Errorf("200 failures took %v of virtual time", passed)
		}
	})
}

func TestCache_ServesWhileGuessesAreVerified(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t)
		n.expect("alice", "hunter2", nil)
		for range cap(n.passwords.hashing) {
			n.passwords.hashing <- struct{}{}
		}
		n.expect("alice", "hunter2", nil)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := n.passwords.check(ctx, n.authenticator, n.Listener().Name, "alice", "guess"); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("a further guess did not wait: %v", err)
		}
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
