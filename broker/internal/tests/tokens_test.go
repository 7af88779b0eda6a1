package tests

import (
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"sluice/broker/assembly/broker"
	"sluice/broker/brokertest"
	"sluice/client/access"
	"sluice/internal/auth/oauth"
)

func startWithLogins(t *testing.T, overrides map[string]string) *brokertest.Cluster {
	return brokertest.Start(t, 3, broker.Config{Overrides: overrides, Users: []broker.User{{Name: "alice", Password: "secret"}}})
}

func TestDelegationToken_Expires(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := startWithLogins(t, map[string]string{
			"delegation.token.secret.key": "key", "delegation.token.expiry.time.ms": "10000",
			"delegation.token.max.lifetime.ms": "15000", "delegation.token.expiry.check.interval.ms": "40000",
		})
		ctx, alice := t.Context(), kadm.NewClient(c.BareClient(kgo.SASL(scram.Auth{User: "alice", Pass: "secret"}.AsSha512Mechanism())))
		token, err := alice.CreateDelegationToken(ctx, kadm.CreateDelegationToken{})
		if err != nil {
			t.Fatal(err)
		}
		holder := c.BareClient(kgo.SASL(scram.Auth{User: token.TokenID, Pass: base64.StdEncoding.EncodeToString(token.HMAC), IsToken: true}.AsSha256Mechanism()))
		for _, step := range []struct {
			second       int
			login, renew error
		}{
			{8, nil, nil},
			{12, nil, nil},
			{16, kerr.SaslAuthenticationFailed, kerr.DelegationTokenExpired},
			{60, kerr.SaslAuthenticationFailed, kerr.DelegationTokenNotFound},
		} {
			<-time.After(time.Until(token.IssueTimestamp.Add(time.Duration(step.second) * time.Second)))
			expiry, err := alice.RenewDelegationToken(ctx, token.HMAC, time.Hour)
			if !errors.Is(err, step.renew) || err == nil && !expiry.Equal(token.MaxTimestamp) {
				t.Errorf("renewal at second %d: %v, %v", step.second, expiry, err)
			}
			if err := holder.Ping(ctx); !errors.Is(err, step.login) {
				t.Errorf("request at second %d: %v", step.second, err)
			}
		}
	})
}

func TestV32_NodesAndClientsOutliveTheirTokens(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		settings := map[string]string{
			"listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROLLER:SASL_PLAINTEXT", "min.insync.replicas": "3",
			"sasl.enabled.mechanisms": "OAUTHBEARER", "sasl.mechanism.inter.broker.protocol": "OAUTHBEARER", "sasl.mechanism.controller.protocol": "OAUTHBEARER",
		}
		for _, listener := range []string{"plaintext", "controller"} {
			settings[fmt.Sprintf("listener.name.%s.oauthbearer.sasl.jaas.config", listener)] =
				`org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required unsecuredLoginStringClaim_sub="node" unsecuredLoginLifetimeSeconds="10";`
		}
		source, err := oauth.Unsecured(map[string]string{"unsecuredLoginStringClaim_sub": "bob", "unsecuredLoginLifetimeSeconds": "10"})
		if err != nil {
			t.Fatal(err)
		}
		c := startWithLogins(t, settings)
		cl := c.BareClient(kgo.SASL(source.Mechanism(nil)))
		if _, err := kadm.NewClient(cl).CreateTopic(t.Context(), 1, 3, nil, "t"); err != nil {
			t.Fatal(err)
		}
		c.Logs.TakeAll()
		for range 35 {
			<-time.After(time.Second)
			if err := cl.ProduceSync(t.Context(), &kgo.Record{Topic: "t"}).FirstErr(); err != nil {
				t.Fatal(err)
			}
		}
		for _, line := range c.Logs.All() {
			t.Errorf("%s %v", line.Message, line.ContextMap())
		}
	})
}

func TestDeletedUser_LosesItsConnectionsAndTokens(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := startWithLogins(t, map[string]string{"delegation.token.secret.key": "key"})
		ctx := t.Context()
		// logIn returns open connections of a new user and of its token.
		logIn := func(user string) []*kgo.Client {
			for _, m := range []kadm.ScramMechanism{kadm.ScramSha256, kadm.ScramSha512} {
				c.Must(access.SetCredential(ctx, c.Kafka, access.Credential{User: user, Mechanism: m, Iterations: 4096}, "secret"))
			}
			c.Converge()
			own := c.BareClient(kgo.SASL(scram.Auth{User: user, Pass: "secret"}.AsSha256Mechanism()))
			token, err := kadm.NewClient(own).CreateDelegationToken(ctx, kadm.CreateDelegationToken{})
			c.Must(err)
			c.Converge()
			holder := c.BareClient(kgo.SASL(scram.Auth{User: token.TokenID, Pass: base64.StdEncoding.EncodeToString(token.HMAC), IsToken: true}.AsSha256Mechanism()))
			return []*kgo.Client{own, holder}
		}
		expect := func(step string, clients []*kgo.Client, served bool) {
			c.Converge()
			for i, client := range clients {
				if _, err := client.Broker(1).Request(ctx, kmsg.NewPtrMetadataRequest()); (err == nil) != served {
					t.Errorf("%s, client %d: %v", step, i, err)
				}
			}
		}
		leaver, stayer := logIn("leaver"), logIn("stayer")
		expect("at first", slices.Concat(leaver, stayer), true)
		c.Must(access.DeleteCredential(ctx, c.Kafka, "leaver", kadm.ScramSha256))
		expect("with another credential", leaver, true)
		c.Must(access.DeleteCredential(ctx, c.Kafka, "leaver", kadm.ScramSha512))
		expect("deleted", leaver, false)
		expect("another user", stayer, true)
	})
}
