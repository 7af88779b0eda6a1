package kerberos

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/IBM/sarama"
	krbclient "github.com/jcmturner/gokrb5/v8/client"
	krbconfig "github.com/jcmturner/gokrb5/v8/config"
	"github.com/jcmturner/gokrb5/v8/keytab"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"
	franzkerberos "github.com/twmb/franz-go/pkg/sasl/kerberos"

	"sluice/compat-tests/sluicetest"
)

// eachBroker runs a test with Sluice and with Apache Kafka, which shows that its expectations are Kafka's.
func eachBroker(t *testing.T, test func(t *testing.T, kafka bool)) {
	t.Run("Sluice", func(t *testing.T) { test(t, false) })
	t.Run("Kafka", func(t *testing.T) { test(t, true) })
}

// franzGo returns franz-go's mechanism for alice. It keeps the first ticket that it gets.
func (r *realm) franzGo(service string) sasl.Mechanism {
	r.t.Helper()
	config, err := krbconfig.Load(r.path("krb5.conf"))
	check(r.t, err)
	keys, err := keytab.Load(r.keytab("alice"))
	check(r.t, err)
	client := krbclient.NewWithKeytab("alice", home, keys, config, krbclient.DisablePAFXFAST(true))
	r.t.Cleanup(client.Destroy)
	return franzkerberos.Auth{Client: client, Service: service, PersistAfterAuth: true}.AsMechanism()
}

func listTopics(ctx context.Context, address string, mechanism sasl.Mechanism) (string, error) {
	cl, err := kgo.NewClient(kgo.SeedBrokers(address), kgo.SASL(mechanism))
	if err != nil {
		return "", err
	}
	defer cl.Close()
	topics, err := kadm.NewClient(cl).ListTopics(ctx)
	return fmt.Sprint(topics.Names()), err
}

func (r *realm) sarama(address string) (string, error) {
	config := sarama.NewConfig()
	config.Net.SASL.Enable, config.Net.SASL.Mechanism = true, sarama.SASLTypeGSSAPI
	config.Net.SASL.GSSAPI = sarama.GSSAPIConfig{
		AuthType: sarama.KRB5_KEYTAB_AUTH, KeyTabPath: r.keytab("alice"), KerberosConfigPath: r.path("krb5.conf"),
		ServiceName: "kafka", Username: "alice", Realm: home, DisablePAFXFAST: true,
	}
	client, err := sarama.NewClient([]string{address}, config)
	if err != nil {
		return "", err
	}
	defer func() { _ = client.Close() }()
	topics, err := client.Topics()
	return fmt.Sprint(topics), err
}

// kcat lists the topics with the ticket from kinit.
func (r *realm) kcat(address string) (string, error) {
	return r.run("kcat", "-L", "-m", "30", "-b", address, "-X", "security.protocol=SASL_PLAINTEXT", "-X", "sasl.kerberos.min.time.before.relogin=0")
}

// withTicket lists the topics with Sluice's command and the ticket from kinit.
func (r *realm) withTicket(address string) (string, error) {
	return r.run(sluicetest.Binary(r.t), "topic", "list", "-b", address, "--timeout", "1m", "--sasl-mechanism", "GSSAPI")
}

// seesOrders returns a check of a topic list. The ACLs show that topic only to the expected users.
func seesOrders(t *testing.T, who string) func(string, error) {
	return func(topics string, err error) {
		t.Helper()
		if err != nil || !strings.Contains(topics, "orders") {
			t.Errorf("%s: %v\n%s", who, err, topics)
		}
	}
}

func TestClients(t *testing.T) {
	sluicetest.Need(t, "kcat", "kcat")
	sluicetest.Install(t, "Apache Kafka", ".", reference, "install")
	eachBroker(t, func(t *testing.T, kafka bool) {
		r, address, _ := startBroker(t, kafka)
		r.kinit("alice@" + home)
		properties := r.write("client.properties", "security.protocol=SASL_PLAINTEXT\nsasl.kerberos.service.name=kafka\nsasl.jaas.config="+r.jaas("alice"))
		list := []string{"--bootstrap-server", address, "--command-config", properties, "--list"}
		seesOrders(t, "Java")(r.run(append([]string{reference, "tool", "topics"}, list...)...))
		seesOrders(t, "librdkafka")(r.kcat(address))
		seesOrders(t, "franz-go")(listTopics(t.Context(), address, r.franzGo("kafka")))
		seesOrders(t, "Sarama")(r.sarama(address))
		seesOrders(t, "sluice kafka-topics")(r.run(append([]string{sluicetest.Binary(t), "kafka-topics"}, list...)...))
		seesOrders(t, "sluice with kinit")(r.withTicket(address))

		r.add("Bob@" + partner)
		r.kinit("Bob@" + partner)
		seesOrders(t, "librdkafka in another realm")(r.kcat(address))
		seesOrders(t, "sluice in another realm")(r.withTicket(address))
		r.add("alice/admin@" + partner)
		r.kinit("alice/admin@" + partner)
		if out, err := r.withTicket(address); err == nil {
			t.Errorf("a principal without a rule logged in:\n%s", out)
		}
	})
}

func TestEncryptionTypes(t *testing.T) {
	sluicetest.Need(t, "kcat", "kcat")
	r, address, node := startBroker(t, false)
	use := func(encryptionType string) {
		r.admin(home, "ktadd", "-k", r.keytab("kafka/localhost"), "-e", encryptionType+":normal", "kafka/localhost")
		r.admin(home, "setstr", "kafka/localhost", "session_enctypes", encryptionType)
		r.kinit("alice@" + home)
	}
	for _, encryptionType := range []string{"aes128-sha1", "aes256-sha1", "aes128-sha2", "aes256-sha2"} {
		use(encryptionType)
		seesOrders(t, "librdkafka with "+encryptionType)(r.kcat(address))
		seesOrders(t, "sluice with "+encryptionType)(r.withTicket(address))
	}
	use("arcfour-hmac")
	_, err := r.run("kcat", "-L", "-m", "2", "-b", address, "-X", "security.protocol=SASL_PLAINTEXT", "-X", "sasl.kerberos.min.time.before.relogin=0")
	if err == nil {
		t.Error("logged in with RC4")
	}
	awaitLog(t, node, "RC4 is refused")
}

func awaitLog(t *testing.T, node *sluicetest.Program, text string) {
	t.Helper()
	sluicetest.Until(t, time.Minute, text, func() bool { return strings.Contains(node.Output(), text) })
}

func firstToken(t *testing.T, address string, mechanism sasl.Mechanism) []byte {
	t.Helper()
	_, token, err := mechanism.Authenticate(t.Context(), address)
	check(t, err)
	return token
}

// present sends the first token of a login. It returns "accepted", "closed" or the error's name.
func present(t *testing.T, address string, token []byte) string {
	t.Helper()
	conn, err := net.Dial("tcp", address)
	check(t, err)
	defer conn.Close()
	check(t, conn.SetDeadline(time.Now().Add(time.Minute)))
	var body []byte
	for _, request := range []kmsg.Request{&kmsg.SASLHandshakeRequest{Version: 1, Mechanism: "GSSAPI"}, &kmsg.SASLAuthenticateRequest{SASLAuthBytes: token}} {
		_, err := conn.Write(new(kmsg.RequestFormatter).AppendRequest(nil, request, 0))
		check(t, err)
		var header struct{ Length, CorrelationID int32 }
		if binary.Read(conn, binary.BigEndian, &header) != nil {
			return "closed"
		}
		body, err = io.ReadAll(io.LimitReader(conn, int64(header.Length)-4))
		check(t, err)
	}
	var response kmsg.SASLAuthenticateResponse
	check(t, response.ReadFrom(body))
	if response.ErrorCode == 0 {
		return "accepted"
	}
	return kerr.TypedErrorForCode(response.ErrorCode).Message
}

const refused = "SASL_AUTHENTICATION_FAILED"

func TestRefusals(t *testing.T) {
	eachBroker(t, func(t *testing.T, kafka bool) {
		r, address, _ := startBroker(t, kafka)
		r.admin(home, "addprinc", "-randkey", "HTTP/localhost")
		r.admin(home, "ktadd", "-k", r.keytab("kafka/localhost"), "HTTP/localhost")
		token := firstToken(t, address, r.franzGo("kafka"))
		for _, attempt := range []struct {
			name  string
			token []byte
			want  string
		}{
			{"valid", token, "accepted"},
			{"replayed", token, refused},
			{"for another service in the keytab", firstToken(t, address, r.franzGo("HTTP")), refused},
			{"cut short", token[:100], refused},
		} {
			if got := present(t, address, attempt.token); got != attempt.want {
				t.Errorf("%s: %s, want %s", attempt.name, got, attempt.want)
			}
		}
	})
}

func TestExpiredTicket(t *testing.T) {
	r, address, node := startBroker(t, false)
	r.admin(home, "modprinc", "-maxlife", "1 second", "kafka/localhost")
	token, issued := firstToken(t, address, r.franzGo("kafka")), time.Now()
	config, err := os.ReadFile(r.path("krb5.conf"))
	check(t, err)
	r.write("krb5.conf", "[libdefaults]\nclockskew = 1\n"+string(config))
	node.Terminate(time.Minute)
	node.Launch()
	awaitListener(t, address)
	sluicetest.Until(t, time.Minute, "the end of the ticket and the skew", func() bool { return time.Since(issued) > 3*time.Second })
	if got := present(t, address, token); got != refused {
		t.Error(got)
	}
	awaitLog(t, node, "the ticket expired at")
}

func TestKeytabRotatesWithoutARestart(t *testing.T) {
	r, address, _ := startBroker(t, false)
	before, after := r.franzGo("kafka"), r.franzGo("kafka")
	seesOrders(t, "before")(listTopics(t.Context(), address, before))
	r.admin(home, "ktadd", "-k", r.keytab("kafka/localhost"), "kafka/localhost")
	seesOrders(t, "an old ticket with both keys")(listTopics(t.Context(), address, before))
	seesOrders(t, "a new ticket with both keys")(listTopics(t.Context(), address, after))
	r.admin(home, "ktremove", "-k", r.keytab("kafka/localhost"), "kafka/localhost", "old")
	seesOrders(t, "a new ticket with the new key")(listTopics(t.Context(), address, after))
	if got := present(t, address, firstToken(t, address, before)); got != refused {
		t.Errorf("an old ticket with the new key: %s", got)
	}
}

// A Kafka broker and a Sluice broker replicate from each other under a Sluice controller, as in a migration.
func TestMixedCluster(t *testing.T) {
	r := startRealm(t)
	r.add("kafka/localhost@" + home)
	r.add("alice@" + home)
	nodes := r.format("controller", "broker", "broker")
	r.startNode(false, nodes[0])
	r.startNode(false, nodes[1])
	r.startNode(true, nodes[2])
	cl, err := kgo.NewClient(kgo.SeedBrokers(nodes[1].Address), kgo.SASL(r.franzGo("kafka")), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	check(t, err)
	defer cl.Close()
	sluicetest.Eventually(t, 3*time.Minute, func(ctx context.Context) error {
		brokers, err := kadm.NewClient(cl).ListBrokers(ctx)
		if err == nil && len(brokers) < 2 {
			err = fmt.Errorf("%d brokers", len(brokers))
		}
		return err
	})
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	_, err = kadm.NewClient(cl).CreateTopic(ctx, 2, 2, map[string]*string{"min.insync.replicas": new("2")}, "orders")
	check(t, err)
	check(t, cl.ProduceSync(ctx, &kgo.Record{Topic: "orders", Partition: 0}, &kgo.Record{Topic: "orders", Partition: 1}).FirstErr())
}
