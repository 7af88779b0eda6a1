package interchange

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"sluice/compat-tests/sluicetest"
)

// Each broker enforces the users, ACLs and quotas that the other stored, in its log and snapshots.
func TestSecurity_ThereAndBack(t *testing.T) {
	s := securedNode{t: t, admin: sluicetest.FreeAddress(t), users: sluicetest.FreeAddress(t)}
	k := newKafka(t, fmt.Sprintf(`controller.quorum.voters=1@%[3]s
listeners=PLAINTEXT://%[1]s,USERS://%[2]s,CONTROLLER://%[3]s
advertised.listeners=PLAINTEXT://%[1]s,USERS://%[2]s
listener.security.protocol.map=PLAINTEXT:PLAINTEXT,USERS:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT
sasl.enabled.mechanisms=SCRAM-SHA-256
listener.name.users.scram-sha-256.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required;
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:ANONYMOUS
metadata.log.max.record.bytes.between.snapshots=1
`, s.admin, s.users, sluicetest.FreeAddress(t)))
	k.address = s.admin
	k.start()
	s.cli("topic create app.orders app.cards other")
	s.addUser("alice")
	s.cli("acl allow alice produce --topic app. --prefixed --host 127.0.0.0/8")
	s.cli("acl allow alice produce --topic other --host 10.0.0.0/8")
	s.cli("acl deny * write --topic app.cards")
	s.expect("alice", "[app.orders]")
	listed := s.cli("acl list")
	k.stop()
	kafkasSnapshot := newestSnapshot(t, k.dataDir())

	p := sluicetest.New(t)
	p.Address, p.Args = s.admin, []string{"--config", k.properties, "--admin", p.Admin}
	p.Launch()
	p.WaitReady()
	s.expectACLs(listed)
	s.expect("alice", "[app.orders]")
	s.addUser("bob")
	s.cli("acl remove * write --topic app.cards --deny")
	s.cli("acl allow bob all --topic *")
	s.cli("acl deny bob write --topic app.o --prefixed --host 127.0.0.1")
	changed := func() {
		s.expect("alice", "[app.orders app.cards]")
		s.expect("bob", "[app.cards other]")
	}
	changed()
	listed = s.cli("acl list")
	p.Stop()
	if newestSnapshot(t, k.dataDir()) == kafkasSnapshot {
		t.Error("Sluice wrote no metadata snapshot")
	}

	k.start()
	s.expectACLs(listed)
	changed()
	s.cli("acl check bob write --topic other")
}

func newestSnapshot(t *testing.T, dataDir string) string {
	files, err := filepath.Glob(filepath.Join(dataDir, "__cluster_metadata-0", "0*.checkpoint"))
	if len(files) == 0 {
		t.Fatalf("no metadata snapshot: %v", err)
	}
	return files[len(files)-1]
}

// securedNode has a listener for anonymous super users and one for SCRAM users.
type securedNode struct {
	t            *testing.T
	admin, users string
}

func (s securedNode) cli(command string) string {
	s.t.Helper()
	out, code := sluicetest.Run(s.t, nil, append(strings.Fields(command), "--bootstrap-server", s.admin, "--timeout", "1m")...)
	if code != 0 {
		s.t.Fatalf("sluice %s: exit %d\n%s", command, code, out)
	}
	return out
}

func (s securedNode) expectACLs(want string) {
	s.t.Helper()
	if got := s.cli("acl list"); got != want {
		s.t.Fatalf("got\n%swant\n%s", got, want)
	}
}

// addUser adds a user whose producers with the client ID "bulk" have a quota of 1 kB/s.
func (s securedNode) addUser(name string) {
	admin := kadm.NewClient((&liveGroups{t: s.t, address: s.admin}).client())
	defer admin.Close()
	users, err := admin.AlterUserSCRAMs(s.t.Context(), nil, []kadm.UpsertSCRAM{{User: name, Mechanism: kadm.ScramSha256, Iterations: 4096, Password: "secret"}})
	if err = errors.Join(err, users.Error()); err != nil {
		s.t.Fatal(err)
	}
	quotas, err := admin.AlterClientQuotas(s.t.Context(), []kadm.AlterClientQuotaEntry{{
		Entity: kadm.ClientQuotaEntity{{Type: "user", Name: &name}, {Type: "client-id", Name: new("bulk")}},
		Ops:    []kadm.AlterClientQuotaOp{{Key: "producer_byte_rate", Value: 1000}},
	}})
	if err != nil || quotas[0].Err != nil {
		s.t.Fatal(err, quotas)
	}
}

type throttleHook struct{ atomic.Bool }

func (h *throttleHook) OnBrokerThrottle(kgo.BrokerMetadata, time.Duration, bool) { h.Store(true) }

func (s securedNode) produce(ctx context.Context, login scram.Auth, clientID, topic string) (throttled bool, err error) {
	var hook throttleHook
	cl, err := kgo.NewClient(kgo.SeedBrokers(s.users), kgo.SASL(login.AsSha256Mechanism()), kgo.ClientID(clientID),
		kgo.WithHooks(&hook), kgo.ProducerBatchCompression(kgo.NoCompression()))
	if err != nil {
		return false, err
	}
	defer cl.Close()
	if err = cl.Ping(ctx); err == nil {
		err = cl.ProduceSync(ctx, &kgo.Record{Topic: topic, Value: make([]byte, 20_000)}).FirstErr()
	}
	return hook.Load(), err
}

// expect checks a user's password, the topics that it can write to, and its quota.
func (s securedNode) expect(user, writable string) {
	s.t.Helper()
	login := scram.Auth{User: user, Pass: "secret"}
	sluicetest.Eventually(s.t, time.Minute, func(ctx context.Context) error {
		var got []string
		for _, topic := range []string{"app.orders", "app.cards", "other"} {
			if throttled, err := s.produce(ctx, login, "app", topic); err == nil && !throttled {
				got = append(got, topic)
			} else if !errors.Is(err, kerr.TopicAuthorizationFailed) {
				return fmt.Errorf("%s to %s: throttled %v: %w", user, topic, throttled, err)
			}
		}
		if fmt.Sprint(got) != writable {
			return fmt.Errorf("%s can write to %v, want %s", user, got, writable)
		}
		if throttled, err := s.produce(ctx, login, "bulk", got[0]); !throttled {
			return fmt.Errorf("%s exceeded its quota without a throttle: %w", user, err)
		}
		return nil
	})
	if _, err := s.produce(s.t.Context(), scram.Auth{User: user, Pass: "wrong"}, "app", "other"); !errors.Is(err, kerr.SaslAuthenticationFailed) {
		s.t.Errorf("%s with a wrong password: %v", user, err)
	}
}
