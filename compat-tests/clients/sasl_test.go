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
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"sluice/compat-tests/sluicetest"
)

// startSASL starts Sluice or Apache Kafka and returns the address of a listener that accepts alice
// with the password "secret" by every mechanism.
func startSASL(t *testing.T, kafka bool) string {
	t.Helper()
	at, open, controller := sluicetest.FreeAddress(t), sluicetest.FreeAddress(t), sluicetest.FreeAddress(t)
	const module = ".sasl.jaas.config=org.apache.kafka.common.security."
	config := t.TempDir() + "/server.properties"
	err := os.WriteFile(config, []byte(strings.Join([]string{
		"process.roles=broker,controller", "node.id=1", "controller.listener.names=C", "controller.quorum.voters=1@" + controller,
		"log.dirs=" + t.TempDir(), fmt.Sprintf("listeners=PLAINTEXT://%s,S://%s,C://%s", open, at, controller),
		"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,S:SASL_PLAINTEXT,C:PLAINTEXT",
		"sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512", "connections.max.reauth.ms=600000",
		"listener.name.s.plain" + module + `plain.PlainLoginModule required user_alice="secret" user_b="c";`,
		"listener.name.s.scram-sha-256" + module + "scram.ScramLoginModule required;",
		"listener.name.s.scram-sha-512" + module + "scram.ScramLoginModule required;",
	}, "\n")), 0o600)
	if err != nil {
		t.Fatal(err)
	}
	// Sluice formats for both, which shows that Kafka accepts its credential records.
	if out, code := sluicetest.Run(t, nil, "format", "-c", config, "-t", "c2x1aWNlLWludGVyY2hnZQ", "--add-scram", "SCRAM-SHA-256=[name=alice,password=secret]"); code != 0 {
		t.Fatal(out)
	}
	program := []string{sluicetest.Binary(t), "serve", "--config", config, "--admin", sluicetest.FreeAddress(t)}
	if kafka {
		program = []string{reference(), "tool", "server", config}
	}
	sluicetest.StartProgram(t, sluicetest.Program{Name: "broker", Command: program})
	cl, err := kgo.NewClient(kgo.SeedBrokers(open))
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

func franzGoLogin(ctx context.Context, at, attempt string) error {
	mechanism, password, _ := strings.Cut(attempt, ":")
	account := scram.Auth{User: "alice", Pass: password}
	cl, err := kgo.NewClient(kgo.SeedBrokers(at), kgo.SASL(map[string]sasl.Mechanism{
		"PLAIN":         plain.Auth{User: "alice", Pass: password}.AsMechanism(),
		"SCRAM-SHA-256": account.AsSha256Mechanism(), "SCRAM-SHA-512": account.AsSha512Mechanism(),
	}[mechanism]))
	if err != nil {
		return err
	}
	defer cl.Close()
	return cl.Ping(ctx)
}

func TestSASL_Clients(t *testing.T) {
	at := startSASL(t, false)
	attempts := strings.Fields("PLAIN:secret PLAIN:wrong PLAIN: SCRAM-SHA-256:secret SCRAM-SHA-256:wrong SCRAM-SHA-512:secret SCRAM-SHA-512:wrong")
	for _, attempt := range attempts {
		if err := franzGoLogin(t.Context(), at, attempt); (err == nil) != strings.HasSuffix(attempt, ":secret") {
			t.Errorf("franz-go, %s: %v", attempt, err)
		}
	}
	for name, program := range map[string]string{
		"kcat": "./login.sh", "kafkajs": "node login.js", "kafka-python": "../out/python/bin/python kafka_python_login.py",
		"java-4.4.0": "java -Xmx256m -XX:TieredStopAtLevel=1 -cp out/4.4.0/* Login.java",
	} {
		t.Run(name, func(t *testing.T) {
			skipUnasked(t, name)
			c := matrix[slices.IndexFunc(matrix, func(c client) bool { return c.name == name })]
			install(t, c)
			t.Parallel()
			out, err := command(c.dir, []string{"BOOTSTRAP=" + at}, 2*time.Minute, append(strings.Fields(program), attempts...))
			for _, attempt := range attempts {
				want := attempt + " refused"
				if strings.HasSuffix(attempt, ":secret") {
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
	sluice, kafka := startSASL(t, false), startSASL(t, true)
	use := func(mechanism string) any { return &kmsg.SASLHandshakeRequest{Version: 1, Mechanism: mechanism} }
	token := func(s string) any { return &kmsg.SASLAuthenticateRequest{Version: 1, SASLAuthBytes: []byte(s)} }
	v0, alice, probe := &kmsg.SASLHandshakeRequest{Mechanism: "PLAIN"}, token("\x00alice\x00secret"), &kmsg.ListGroupsRequest{}
	for name, steps := range map[string][]any{
		"no login":          {},
		"no handshake":      {alice},
		"unknown mechanism": {use("GSSAPI")},
		"login":             {use("PLAIN"), alice},
		"second token":      {use("PLAIN"), alice, alice},
		"wrong password":    {use("PLAIN"), token("\x00alice\x00x")},
		"unknown user":      {use("PLAIN"), token("\x00x\x00x")},
		"empty password":    {use("PLAIN"), token("\x00alice\x00")},
		"empty user":        {use("PLAIN"), token("\x00\x00x")},
		"empty token":       {use("PLAIN"), token("")},
		"oversized token":   {use("PLAIN"), token(strings.Repeat("x", 600_000))},
		"authorization id":  {use("PLAIN"), token("b\x00alice\x00secret")},
		"SCRAM, empty user": {use("SCRAM-SHA-256"), token("n,,n=,r=x")},
		"SCRAM, unknown":    {use("SCRAM-SHA-512"), token("n,,n=x,r=x")},
		"v0":                {v0, "\x00b\x00c"},
		"v0, wrong":         {v0, "\x00b\x00x"},
		"reauth":            {use("PLAIN"), alice, probe, use("PLAIN"), alice},
		"reauth, user":      {use("PLAIN"), alice, use("PLAIN"), token("\x00b\x00c")},
		"reauth, mechanism": {use("PLAIN"), alice, use("SCRAM-SHA-256"), token("n,,n=alice,r=x")},
	} {
		steps = append(steps, probe)
		if got, want := converse(t, sluice, steps), converse(t, kafka, steps); !slices.Equal(got, want) {
			t.Errorf("%s:\nSluice: %s\nKafka:  %s", name, got, want)
		}
	}
}

func TestSASL_ResetIsRefused(t *testing.T) {
	at := sluicetest.FreeAddress(t)
	p := sluicetest.Start(t, "--set", "listeners=SASL_PLAINTEXT://"+at, "--set", "inter.broker.listener.name=SASL_PLAINTEXT",
		"--set", "sasl.enabled.mechanisms=PLAIN", "--set", "sasl.mechanism.inter.broker.protocol=PLAIN", "--set",
		`listener.name.sasl_plaintext.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required user_alice="secret";`)
	out, code := sluicetest.Run(t, []string{"SLUICE_SASL_PASSWORD=secret"}, "reset", "--bootstrap-server", at, "--sasl-user", "alice", "--admin", p.Admin)
	if code == 0 || !strings.Contains(out, "no listener accepts unauthenticated clients") {
		t.Errorf("exit code %d: %s", code, out)
	}
}
