package clients

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"sluice/compat-tests/sluicetest"
	"sluice/internal/auth/oauth/oauthtest"
)

const tokenKey = "token-key"

// startSASL starts Sluice or Apache Kafka and returns the address of a listener that accepts alice
// with the password "secret" or with the provider's tokens.
func startSASL(t *testing.T, kafka bool, provider *oauthtest.Provider) string {
	t.Helper()
	at, host := sluicetest.FreeAddress(t), sluicetest.LocalHost(t, "127.0.0.1")
	const module = ".sasl.jaas.config=org.apache.kafka.common.security."
	layout := sluicetest.Layout{Hosts: []sluicetest.Host{host}, Properties: []string{
		fmt.Sprintf("listeners=PLAINTEXT://%s,S://%s,CONTROLLER://%s", host.Broker(), at, host.Controller()),
		"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,S:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
		"sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512,OAUTHBEARER", "connections.max.reauth.ms=600000",
		"listener.name.s.plain" + module + `plain.PlainLoginModule required user_alice="secret" user_b="c";`,
		"listener.name.s.scram-sha-256" + module + "scram.ScramLoginModule required;",
		"listener.name.s.scram-sha-512" + module + "scram.ScramLoginModule required;",
		"listener.name.s.oauthbearer" + module + "oauthbearer.OAuthBearerLoginModule required;",
		"listener.name.s.oauthbearer.sasl.server.callback.handler.class=org.apache.kafka.common.security.oauthbearer.OAuthBearerValidatorCallbackHandler",
		"listener.name.s.oauthbearer.sasl.oauthbearer.jwks.endpoint.url=" + provider.JWKSURL,
		"sasl.oauthbearer.expected.audience=" + oauthtest.Audience, "sasl.oauthbearer.expected.issuer=" + oauthtest.Issuer,
		"delegation.token.secret.key=" + tokenKey,
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:ANONYMOUS;User:alice",
	}}
	// Sluice formats for both, which shows that Kafka accepts its credential records.
	layout.Format = func(int) []string { return []string{"--add-scram", "SCRAM-SHA-256=[name=alice,password=secret]"} }
	node := sluicetest.NewCluster(t, layout).Nodes[0]
	if kafka {
		sluicetest.StartProgram(t, sluicetest.Program{Name: "Apache Kafka", Command: []string{reference(), "tool", "server", node.Config}, Env: []string{
			"KAFKA_REF_OPTS=-Xmx512m -XX:TieredStopAtLevel=1 -Dorg.apache.kafka.sasl.oauthbearer.allowed.urls=" + provider.JWKSURL,
		}})
	} else {
		node.Launch()
	}
	cl, err := kgo.NewClient(kgo.SeedBrokers(node.Address))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	sluicetest.Eventually(t, 2*time.Minute, func(ctx context.Context) error {
		_, err := kadm.NewClient(cl).AlterUserSCRAMs(ctx, nil, []kadm.UpsertSCRAM{{User: "alice", Mechanism: kadm.ScramSha512, Iterations: 4096, Password: "secret"}})
		return err
	})
	for _, mechanism := range []string{"SCRAM-SHA-256", "SCRAM-SHA-512"} {
		sluicetest.Eventually(t, time.Minute, func(ctx context.Context) error { return franzGoLogin(ctx, at, mechanism+":secret") })
	}
	return at
}

// mechanismOf converts an attempt, METHOD:SECRET. A method is a SASL mechanism, DELEGATION with the
// secret ID:HMAC or, for other clients, OIDC with a client secret.
func mechanismOf(attempt string) sasl.Mechanism {
	method, secret, _ := strings.Cut(attempt, ":")
	id, mac, _ := strings.Cut(secret, ":")
	account := scram.Auth{User: "alice", Pass: secret}
	return map[string]sasl.Mechanism{
		"PLAIN":         plain.Auth{User: "alice", Pass: secret}.AsMechanism(),
		"SCRAM-SHA-256": account.AsSha256Mechanism(),
		"SCRAM-SHA-512": account.AsSha512Mechanism(),
		"OAUTHBEARER":   oauth.Auth{Token: secret}.AsMechanism(),
		"DELEGATION":    scram.Auth{User: id, Pass: mac, IsToken: true}.AsSha512Mechanism(),
	}[method]
}

func franzGoLogin(ctx context.Context, at, attempt string) error {
	cl, err := kgo.NewClient(kgo.SeedBrokers(at), kgo.SASL(mechanismOf(attempt)))
	if err != nil {
		return err
	}
	defer cl.Close()
	return cl.Ping(ctx)
}

func TestSASL_Clients(t *testing.T) {
	provider := oauthtest.Start(t, time.Hour)
	at := startSASL(t, false, provider)
	expired, live := issueToken(t, at, time.Millisecond), issueToken(t, at, time.Hour)
	valid := []string{
		"PLAIN:secret", "SCRAM-SHA-256:secret", "SCRAM-SHA-512:secret", "OAUTHBEARER:" + provider.Token("alice", nil),
		"OIDC:" + oauthtest.Secret, delegationAttempt(live.TokenID, live.HMAC),
	}
	invalid := []string{
		"PLAIN:wrong", "PLAIN:", "SCRAM-SHA-256:wrong", "SCRAM-SHA-256:", "SCRAM-SHA-512:wrong", "SCRAM-SHA-512:",
		"OAUTHBEARER:" + oauthtest.Start(t, time.Hour).Token("alice", nil), "OAUTHBEARER:",
		"OAUTHBEARER:" + provider.Token("alice", map[string]any{"iat": 1000, "exp": 2000}),
		delegationAttempt(live.TokenID, expired.HMAC), delegationAttempt(live.TokenID, nil), delegationAttempt(expired.TokenID, expired.HMAC),
	}
	without := func(methods string) []string {
		return slices.DeleteFunc(slices.Concat(valid, invalid), func(attempt string) bool {
			method, _, _ := strings.Cut(attempt, ":")
			return strings.Contains(methods, method)
		})
	}
	for _, attempt := range without("OIDC") {
		if err := franzGoLogin(t.Context(), at, attempt); (err == nil) != slices.Contains(valid, attempt) {
			t.Errorf("franz-go, %s: %v", attempt, err)
		}
	}
	for name, test := range map[string]struct{ program, lacks string }{
		"kcat":            {"./login.sh", "OAUTHBEARER OIDC DELEGATION"},
		"confluent-kafka": {"../out/python/bin/python confluent_login.py", "DELEGATION"},
		"kafkajs":         {"node login.js", "OIDC DELEGATION"},
		"kafka-python":    {"../out/python/bin/python kafka_python_login.py", "OIDC DELEGATION"},
		"java-tools":      {"../../reference/kafka tool ../java/Login.java", ""}, // its class path has the OAuth libraries
	} {
		t.Run(name, func(t *testing.T) {
			skipUnasked(t, name)
			c := matrix[slices.IndexFunc(matrix, func(c client) bool { return c.name == name })]
			install(t, c)
			t.Parallel()
			attempts := without(test.lacks)
			out, err := command(c.dir, []string{"BOOTSTRAP=" + at, "TOKEN_URL=" + provider.TokenURL, "KAFKA_REF_OPTS=-Xmx256m -XX:TieredStopAtLevel=1"}, 2*time.Minute, append(strings.Fields(test.program), attempts...))
			for _, attempt := range attempts {
				want := attempt + " refused"
				if slices.Contains(valid, attempt) {
					want = attempt + " accepted"
				}
				if err != nil || !strings.Contains(out, want) {
					t.Fatalf("want %q; error %v\n%s", want, err, out)
				}
			}
		})
	}
}

// converse sends requests and bare tokens (strings) on one connection, and describes the responses.
func converse(t *testing.T, at string, steps []any) (transcript []string) {
	t.Helper()
	conn, err := net.Dial("tcp", at)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	_ = conn.SetDeadline(time.Now().Add(time.Minute))
	for _, step := range steps {
		request, framed := step.(kmsg.Request)
		if framed {
			_, _ = conn.Write(new(kmsg.RequestFormatter).AppendRequest(nil, request, 0))
		} else {
			_, _ = conn.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(step.(string)))), step.(string)...))
		}
		var size int32
		if err := binary.Read(conn, binary.BigEndian, &size); errors.Is(err, os.ErrDeadlineExceeded) {
			t.Fatal(err)
		} else if err != nil {
			return append(transcript, "closed")
		}
		body := make([]byte, size)
		if _, err := io.ReadFull(conn, body); err != nil {
			t.Fatal(err)
		}
		line := fmt.Sprintf("%q", body)
		var handshake kmsg.SASLHandshakeResponse
		if framed && request.Key() == handshake.Key() && handshake.ReadFrom(body[4:]) == nil {
			line = fmt.Sprint(handshake.ErrorCode, slices.Sorted(slices.Values(handshake.SupportedMechanisms)))
		}
		transcript = append(transcript, line)
	}
	return transcript
}

func TestSASL_SameAsKafka(t *testing.T) {
	skipUnasked(t, "java-tools")
	sluicetest.Install(t, "Apache Kafka", ".", reference(), "install")
	provider := oauthtest.Start(t, time.Hour)
	sluice, kafka := startSASL(t, false, provider), startSASL(t, true, provider)
	if got, want := tellTokenStory(t, sluice), tellTokenStory(t, kafka); !slices.Equal(got, want) {
		t.Errorf("delegation tokens:\nSluice:\n%s\nKafka:\n%s", got, want)
	}
	use := func(mechanism string) any { return &kmsg.SASLHandshakeRequest{Version: 1, Mechanism: mechanism} }
	token := func(s string) any { return &kmsg.SASLAuthenticateRequest{Version: 1, SASLAuthBytes: []byte(s)} }
	v0, alice, probe := &kmsg.SASLHandshakeRequest{Mechanism: "PLAIN"}, token("\x00alice\x00secret"), &kmsg.ListGroupsRequest{}
	bearer := func(header, jwt string) []any {
		return []any{use("OAUTHBEARER"), token(header + "\x01auth=Bearer " + jwt + "\x01\x01"), token("\x01")}
	}
	claim := func(name string, value any) []any {
		return bearer("n,,", provider.Token("alice", map[string]any{name: value}))
	}
	interrupted := func(request kmsg.Request) []any { return append(claim("iss", "other")[:2], request) }
	metadata := func(version int16) kmsg.Request {
		return &kmsg.MetadataRequest{Version: version, Topics: []kmsg.MetadataRequestTopic{{Topic: new("t")}}}
	}
	for name, steps := range map[string][]any{
		"no login":           {},
		"no handshake":       {alice},
		"unknown mechanism":  {use("GSSAPI")},
		"login":              {use("PLAIN"), alice},
		"late ApiVersions":   {use("PLAIN"), &kmsg.ApiVersionsRequest{}},
		"second token":       {use("PLAIN"), alice, alice},
		"wrong password":     {use("PLAIN"), token("\x00alice\x00x")},
		"unknown user":       {use("PLAIN"), token("\x00x\x00x")},
		"empty password":     {use("PLAIN"), token("\x00alice\x00")},
		"empty user":         {use("PLAIN"), token("\x00\x00x")},
		"empty token":        {use("PLAIN"), token("")},
		"oversized token":    {use("PLAIN"), token(strings.Repeat("x", 600_000))},
		"authorization id":   {use("PLAIN"), token("b\x00alice\x00secret")},
		"SCRAM, empty user":  {use("SCRAM-SHA-256"), token("n,,n=,r=x")},
		"SCRAM, unknown":     {use("SCRAM-SHA-512"), token("n,,n=x,r=x")},
		"SCRAM, no token":    {use("SCRAM-SHA-512"), token("n,,n=alice,r=x,tokenauth=true")},
		"OAuth":              bearer("n,a=alice,\x01extension=1", provider.Token("alice", nil)),
		"OAuth, other id":    bearer("n,a=b,", provider.Token("alice", nil)),
		"OAuth, empty":       bearer("n,,", ""),
		"OAuth, opaque":      bearer("n,,", "x"),
		"OAuth, other key":   bearer("n,,", oauthtest.Start(t, time.Hour).Token("alice", nil)),
		"OAuth, expired":     claim("exp", 1000),
		"OAuth, early":       claim("nbf", time.Now().Unix()+1800),
		"OAuth, no exp":      claim("exp", nil),
		"OAuth, no iat":      claim("iat", nil),
		"OAuth, no sub":      claim("sub", nil),
		"OAuth, audience":    claim("aud", "other"),
		"OAuth, issuer":      claim("iss", "other"),
		"OAuth, Metadata 1":  interrupted(metadata(1)),
		"OAuth, Metadata 13": interrupted(metadata(13)),
		"OAuth, all topics":  interrupted(&kmsg.MetadataRequest{Version: 12}),
		"OAuth, ListGroups":  interrupted(probe),
		"second handshake":   {use("PLAIN"), use("PLAIN")},
		"v0":                 {v0, "\x00b\x00c"},
		"v0, wrong":          {v0, "\x00b\x00x"},
		"reauth":             {use("PLAIN"), alice, probe, use("PLAIN"), alice},
		"reauth, user":       {use("PLAIN"), alice, use("PLAIN"), token("\x00b\x00c")},
		"reauth, mechanism":  {use("PLAIN"), alice, use("SCRAM-SHA-256"), token("n,,n=alice,r=x")},
	} {
		steps = append(steps, probe)
		if got, want := converse(t, sluice, steps), converse(t, kafka, steps); !slices.Equal(got, want) {
			t.Errorf("%s:\nSluice: %s\nKafka:  %s", name, got, want)
		}
	}
}

func TestSASL_ResetNeedsALogin(t *testing.T) {
	p := sluicetest.Start(t, "--user", "alice:secret")
	if out, code := sluicetest.Run(t, nil, "reset", "--admin", p.Admin); code == 0 || !strings.Contains(out, "login required") {
		t.Errorf("without a login: exit code %d: %s", code, out)
	}
	if out, code := sluicetest.Run(t, []string{"SLUICE_SASL_PASSWORD=secret"}, "reset", "-b", p.Address, "--sasl-user", "alice"); code != 0 {
		t.Errorf("with a login: exit code %d: %s", code, out)
	}
}
