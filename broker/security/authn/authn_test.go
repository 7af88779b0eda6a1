package authn

import (
	"cmp"
	"context"
	"crypto/subtle"
	"encoding/base64"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"sluice/broker/config"
	"sluice/internal/auth/scram"
	"sluice/internal/clock"
	"sluice/internal/java"
	"sluice/protocol/logrecord"
)

const jaasKey = "listener.name.s.plain.sasl.jaas.config"

func options(t testing.TB, settings ...string) Options {
	t.Helper()
	overrides := map[string]string{
		"listeners": "PLAINTEXT://:1,S://:2", "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,S:SASL_SSL",
		"sasl.enabled.mechanisms": "GSSAPI,PLAIN", "connection.failed.authentication.delay.ms": "0",
		jaasKey: plainModule + ` required user_a="hunter2";`,
	}
	for _, setting := range settings {
		key, value, _ := strings.Cut(setting, "=")
		overrides[key] = value
	}
	c, _, err := config.Load(config.Sources{Profile: config.DevProfile(), Overrides: overrides})
	if err != nil {
		t.Fatal(err)
	}
	return Options{Config: c, Clock: clock.System(), Log: zap.NewNop()}
}

func newSession(t *testing.T, o Options) *Session {
	t.Helper()
	a, err := New(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	return a.NewSession("S", netip.IPv6Loopback())
}

func logInPlain(s *Session, user, password string) error {
	if err := s.Begin("PLAIN"); err != nil {
		return err
	}
	_, err := s.Step(context.Background(), []byte("\x00"+user+"\x00"+password))
	return err
}

func TestNew_FailsClosed(t *testing.T) {
	for _, test := range [][2]string{
		{"sasl.enabled.mechanisms=GSSAPI", "nobody can log in by GSSAPI: set listener.name.s.gssapi.sasl.jaas.config="},
		{"listener.name.s.sasl.enabled.mechanisms=PLAIN,OAUTHBEARER", "OAUTHBEARER needs sasl.oauthbearer.jwks"},
		{"sasl.enabled.mechanisms=PLAIN,DIGEST-MD5", "DIGEST-MD5 is not supported"},
		{"ssl.engine.factory.class=my.Engine", "cannot run Java"},
		{"principal.builder.class=my.Builder", "cannot run Java"},
		{"listener.name.s.plain.sasl.server.callback.handler.class=my.Ldap", "cannot run Java"},
		{"sasl.server.max.receive.size=0", "must be positive"},
		{jaasKey + "=", "nobody can log in by PLAIN"},
		{jaasKey + `=my.Module required user_a="hunter2";`, "cannot run Java"},
		{jaasKey + `=M required user_a="hunter2`, "line 1, column 19"},
		{jaasKey + `=M required; M required;`, "only one"},
		{jaasKey + "=" + plainModule + ` required user_a="${file:/secrets:hunter2}";`, "option user_a is an unresolved placeholder"},
		{jaasKey + "=" + plainModule + ` required user_a="${PASSWORD}";`, "option user_a is an unresolved placeholder"},
		{"delegation.token.secret.key=${env:KEY}", "delegation.token.secret.key is an unresolved placeholder"},
	} {
		if _, err := New(t.Context(), options(t, test[0])); err == nil || !strings.Contains(err.Error(), test[1]) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: %v", test[0], err)
		}
	}
}

func TestInlineJAAS_PasswordMayContainDollarAndBraces(t *testing.T) {
	s := newSession(t, options(t, jaasKey+"="+plainModule+` required user_a="x${y}z";`))
	if err := logInPlain(s, "a", "x${y}z"); err != nil {
		t.Error(err)
	}
}

const jaasFile = `KafkaServer { ` + plainModule + ` required user_a=general; }; // comment
s.KafkaServer { /* user_b="x"
*/ ` + plainModule + ` Required
  user_a = "x\"; //\101\t"; };`

func TestJAASFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "jaas.conf")
	if err := os.WriteFile(path, []byte(jaasFile), 0o600); err != nil {
		t.Fatal(err)
	}
	o := options(t, jaasKey+"=")
	o.Environ = []string{"KAFKA_OPTS=-Da=b -Djava.security.auth.login.config=" + path}
	if err := logInPlain(newSession(t, o), "a", "x\"; //A\t"); err != nil {
		t.Error(err)
	}
	if logInPlain(newSession(t, o), "a", "general") == nil {
		t.Error("the listener's section did not replace the general one")
	}
}

func TestJAASFile_AsUsersWriteIt(t *testing.T) {
	if sections, err := java.ParseJAAS(strings.ReplaceAll(jaasFile, "\n", "\r")); len(sections) != 2 {
		t.Errorf("CR line ends: %v, %v", sections, err)
	}
	if _, err := java.ParseJAAS("# users\n" + jaasFile); !strings.Contains(fmt.Sprint(err), "comments start with //") {
		t.Errorf("shell comment: %v", err)
	}
	if path := java.JAASFile([]string{`KAFKA_OPTS=-Djava.security.auth.login.config="/my files/jaas.conf" -Da="b"`}); path != "/my files/jaas.conf" {
		t.Errorf("quoted path: %q", path)
	}
}

func TestSession_Expires(t *testing.T) {
	o, now := options(t, "listener.name.s.plain.connections.max.reauth.ms=3600000"), clock.NewAdjustable()
	o.Clock = now
	s := newSession(t, o)
	for round := range 2 {
		if s.Admit(kmsg.Metadata) == nil {
			t.Fatalf("round %d: admitted without a valid login", round)
		}
		if err := cmp.Or(s.Admit(kmsg.SASLHandshake), logInPlain(s, "a", "hunter2"), s.Admit(kmsg.Metadata)); err != nil {
			t.Fatal(err)
		}
		now.Advance(2 * time.Hour)
	}
}

func TestSession_LogsFewFailuresAndNoSecrets(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		core, logs := observer.New(zap.WarnLevel)
		o := options(t)
		o.Log = zap.New(core)
		node := newSession(t, o).node
		for range 50 {
			s := node.NewSession("S", netip.IPv6Loopback())
			s.Reject(t.Context(), logInPlain(s, "a", "hunter3"))
		}
		lines := logs.FilterField(zap.String("principal", "User:a")).All()
		if len(lines) != 20 || strings.Contains(fmt.Sprint(logs.All()), "hunter") {
			t.Errorf("logged %v", logs.All())
		}
	})
}

// rfcCredentials holds the user of the example in RFC 7677.
func rfcCredentials(t testing.TB) store {
	t.Helper()
	credential, err := ParseCredential(`SCRAM-SHA-256=[name=user,password="pencil",salt=W22ZaJ0SNY7soEsUEjb6gQ==]`)
	if err != nil {
		t.Fatal(err)
	}
	return store{users: map[string]*logrecord.UserScramCredentialRecord{"user": credential, "a,=b": credential}}
}

type store struct {
	users  map[string]*logrecord.UserScramCredentialRecord
	tokens map[string]*logrecord.DelegationTokenRecord
}

func (s store) ScramCredential(user string, _ int8) *logrecord.UserScramCredentialRecord {
	return s.users[user]
}

func (s store) DelegationToken(id string) *logrecord.DelegationTokenRecord { return s.tokens[id] }

func (s store) in(o Options) Options {
	o.Credentials, o.MetadataNowMs = func() Credentials { return s }, o.Clock.NowMs
	return o
}

// Every final message has a valid proof, so only the other checks can reject it.
func TestScram_Messages(t *testing.T) {
	credentials := rfcCredentials(t)
	accounts := credentials.in(options(t)).account
	stored := credentials.users["user"]
	salted, err := scram.SHA256.SaltPassword("pencil", stored.Salt, scram.MinIterations)
	if err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct {
		header, first, final string
		ok                   bool
	}{
		{"n,,", "n=user,r=C", "c=biws,r=CS", true},
		{"n,,", "n=a=2C=3Db,r=C", "c=biws,r=CS", true},
		{"n,,", "n=user,r=C", "c=biws,r=CCS", true}, // old librdkafka
		{"n,,", "n=user,r=C", "c=biws,r=XCS", false},
		{"n,,", "n=user,r=C", "c=biws,r=C", false},
		{"n,,", "n=user,r=C", "c=eSws,r=CS", false},
		{"n,,", "n=user,r=C,tokenauth=false,x=y", "c=biws,r=CS", true},
		{"n,,", "n=user,r=C,tokenauth=true", "c=biws,r=CS", false},
		{"n,,", "n=,r=C", "c=biws,r=CS", false},
		{"n,a=x,", "n=user,r=C", "c=bixhPXgs,r=CS", false},
	} {
		e := &scramExchange{mechanism: scram.SHA256, accounts: accounts, serverNonce: "S"}
		challenge, done, err := e.step(t.Context(), test.header+test.first)
		if err == nil {
			proof := scram.SHA256.Sign(stored.StoredKey, test.first+","+challenge+","+test.final)
			subtle.XORBytes(proof, proof, scram.SHA256.Sign(salted, "Client Key"))
			_, done, err = e.step(t.Context(), test.final+",p="+base64.StdEncoding.EncodeToString(proof))
		}
		if done != test.ok || (err == nil) != test.ok {
			t.Errorf("%+v: done %v, error %v", test, done, err)
		}
	}
}

func TestParseCredential_Rejects(t *testing.T) {
	for _, fields := range []string{"", "name=a", "password=hunter2", "name=a,password=x,hunter2", "name=a,password=x,iterations=1", "name=a,saltedpassword=YQ=="} {
		if _, err := ParseCredential("SCRAM-SHA-512=[" + fields + "]"); err == nil || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: %v", fields, err)
		}
	}
}

func FuzzExchange(f *testing.F) {
	accounts := rfcCredentials(f).in(options(f)).account
	f.Add("n,,n=user,r=C", "c=biws,r=CS,p=AAAA")
	f.Add("a\x00a\x00b", "")
	f.Fuzz(func(t *testing.T, first, second string) {
		for _, e := range []exchange{
			&plainExchange{users: passwords{"a": {}}},
			&scramExchange{mechanism: scram.SHA256, accounts: accounts, serverNonce: "S"},
		} {
			for _, token := range []string{first, second} {
				if _, done, _ := e.step(t.Context(), token); done {
					t.Fatal("logged in without the password")
				}
			}
		}
	})
}

func FuzzJAAS(f *testing.F) {
	f.Add(jaasFile)
	f.Fuzz(func(t *testing.T, text string) {
		_, _ = java.ParseJAAS(text)
		quoted := strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`).Replace(text)
		if modules, err := java.ParseInlineJAAS(`M required a="` + quoted + `";`); err != nil || modules[0].Options["a"] != text {
			t.Fatalf("round trip: %v, %v", modules, err)
		}
	})
}
