package upgrade

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

// setPassword runs `sluice user create` or `sluice user set-password`.
func (c *cluster) setPassword(command, user, password string, flags ...string) {
	c.t.Helper()
	file := filepath.Join(c.t.TempDir(), "password")
	c.must(os.WriteFile(file, []byte(password), 0o600))
	c.cli(append([]string{"user", command, user, "--password-file", file}, flags...)...)
}

// wantAs waits until an action returns the wanted error on a new client with this login.
func (c *cluster) wantAs(login sasl.Mechanism, what string, want error, action func(*kgo.Client, context.Context) error) {
	c.t.Helper()
	c.eventually(func(ctx context.Context) error {
		client, err := kgo.NewClient(kgo.SeedBrokers(c.nodes.logins...), kgo.SASL(login))
		c.must(err)
		defer client.Close()
		if err := action(client, ctx); !errors.Is(err, want) {
			return fmt.Errorf("%s: got %v, want %v", what, err, want)
		}
		return nil
	})
}

func users(c *cluster) func() {
	c.setPassword("create", "alice", "old")
	c.setPassword("set-password", "alice", "new")
	c.setPassword("create", "bob", "secret", "--mechanism", "SCRAM-SHA-512", "--iterations", "8192")
	c.setPassword("create", "deleted", "secret")
	c.cli("user", "delete", "deleted")
	wantLogins := func() {
		for _, test := range []struct {
			auth                   scram.Auth
			wantSHA256, wantSHA512 error
		}{
			{scram.Auth{User: "alice", Pass: "new"}, nil, nil},
			{scram.Auth{User: "alice", Pass: "old"}, kerr.SaslAuthenticationFailed, kerr.SaslAuthenticationFailed},
			{scram.Auth{User: "bob", Pass: "secret"}, kerr.SaslAuthenticationFailed, nil},
			{scram.Auth{User: "deleted", Pass: "secret"}, kerr.SaslAuthenticationFailed, kerr.SaslAuthenticationFailed},
		} {
			what := "log in as " + test.auth.User + " with " + test.auth.Pass
			c.wantAs(test.auth.AsSha256Mechanism(), what+" by SHA-256", test.wantSHA256, (*kgo.Client).Ping)
			c.wantAs(test.auth.AsSha512Mechanism(), what+" by SHA-512", test.wantSHA512, (*kgo.Client).Ping)
		}
	}
	wantLogins()
	return func() {
		wantLogins()
		c.setPassword("set-password", "bob", "changed")
		c.wantAs(scram.Auth{User: "bob", Pass: "changed"}.AsSha512Mechanism(), "log in with a new password", nil, (*kgo.Client).Ping)
	}
}

func acls(c *cluster) func() {
	for _, topic := range []string{"billing.open", "billing.cards", "revoked"} {
		c.createTopic(topic, 1)
	}
	c.setPassword("create", "carol", "secret")
	c.cli("acl", "allow", "carol", "produce", "--topic", "billing.", "--prefixed")
	c.cli("acl", "deny", "*", "write", "--topic", "billing.cards")
	c.cli("acl", "allow", "carol", "produce", "--topic", "revoked")
	c.cli("acl", "remove", "carol", "produce", "--topic", "revoked")
	wantProduce := func(topic string, want error) {
		login := scram.Auth{User: "carol", Pass: "secret"}.AsSha256Mechanism()
		c.wantAs(login, "produce to "+topic, want, func(client *kgo.Client, ctx context.Context) error {
			return client.ProduceSync(ctx, record(topic, "carol", "1")).FirstErr()
		})
	}
	wantDecisions := func() {
		wantProduce("billing.open", nil)
		wantProduce("billing.cards", kerr.TopicAuthorizationFailed)
		wantProduce("revoked", kerr.TopicAuthorizationFailed)
	}
	wantDecisions()
	return func() {
		wantDecisions()
		c.cli("acl", "remove", "*", "write", "--deny", "--topic", "billing.cards")
		wantProduce("billing.cards", nil)
	}
}

// throttleHook records whether a broker has throttled the client.
type throttleHook struct{ atomic.Bool }

func (h *throttleHook) OnBrokerThrottle(kgo.BrokerMetadata, time.Duration, bool) { h.Store(true) }

func quotas(c *cluster) func() {
	const topic = "throttled"
	c.createTopic(topic, 1)
	c.cli("quota", "set", "--client-id", "limited", "producer_byte_rate=1024")
	c.cli("quota", "set", "--client-id", "freed", "producer_byte_rate=1024")
	c.cli("quota", "delete", "--client-id", "freed")
	c.cli("quota", "set", "--user", "alice", "--default-client-id", "consumer_byte_rate=20e6", "request_percentage=12.5")
	c.cli("quota", "set", "--default-user", "controller_mutation_rate=1000")
	c.cli("quota", "set", "--ip", "127.0.0.9", "connection_creation_rate=50")
	return func() {
		for clientID, want := range map[string]bool{"limited": true, "freed": false} {
			var throttled throttleHook
			client := c.newClient(kgo.ClientID(clientID), kgo.WithHooks(&throttled), kgo.ProducerBatchCompression(kgo.NoCompression()))
			c.produce(client, record(topic, clientID, strings.Repeat("x", 100<<10)))
			if throttled.Load() != want {
				c.t.Errorf("client %s: throttled %t, want %t", clientID, throttled.Load(), want)
			}
		}
	}
}
