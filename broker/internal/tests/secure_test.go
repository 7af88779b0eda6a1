package tests

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/broker/assembly/broker"
	"sluice/broker/brokertest"
)

// clientTLS returns the TLS config of a client that trusts the brokers and is trusted by them.
func clientTLS(t *testing.T) *tls.Config {
	t.Helper()
	authority, err := os.ReadFile("../../security/ssl/testdata/authority.pem")
	if err != nil {
		t.Fatal(err)
	}
	own, err := tls.LoadX509KeyPair("../../security/ssl/testdata/chain.pem", "../../security/ssl/testdata/key.pem")
	if err != nil {
		t.Fatal(err)
	}
	trusted := x509.NewCertPool()
	trusted.AppendCertsFromPEM(authority)
	return &tls.Config{RootCAs: trusted, Certificates: []tls.Certificate{own}, ServerName: "localhost"}
}

// useCertificate gives every node the one certificate, which names the hosts node1 to node3.
func useCertificate(c *brokertest.Separate) {
	c.Configure(map[string]string{
		"ssl.keystore.location": "../../security/ssl/testdata/broker.p12", "ssl.keystore.password": "opensesame",
		"ssl.truststore.location": "../../security/ssl/testdata/trust.p12", "ssl.truststore.password": "opensesame",
	})
	for _, node := range c.Configs {
		for _, key := range []string{"listeners", "controller.quorum.voters"} {
			node.Properties[key] = strings.ReplaceAll(node.Properties[key], "node0", "node3")
		}
	}
}

func dialTLS(c *brokertest.Separate, secure *tls.Config) kgo.Opt {
	return kgo.Dialer(func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := c.Network.DialContext(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return tls.Client(conn, secure), nil
	})
}

// Three nodes use mutual TLS with clients, between brokers and in the quorum. Between brokers they
// have only CLUSTER_ACTION.
func TestSecure_Cluster(t *testing.T) {
	t.Parallel()
	c := threeNodes(t)
	c.Configure(map[string]string{
		"listener.security.protocol.map": "BROKER:SSL,CONTROLLER:SSL,NODES:SSL", "inter.broker.listener.name": "NODES", "ssl.client.auth": "required",
		// There is one certificate. It stands for User:node between brokers, and for a super user elsewhere.
		"ssl.principal.mapping.rules": "RULE:^.*$/admin/", "listener.name.nodes.ssl.principal.mapping.rules": "RULE:^.*$/node/",
		"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users": "User:admin",
	})
	for id, node := range c.Configs {
		node.Properties["listeners"] += fmt.Sprintf(",NODES://node%d:9094", id)
	}
	useCertificate(c)
	c.StartNodes()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	cl := c.Client(dialTLS(c, clientTLS(t)), kgo.DefaultProduceTopic("t"), kgo.ConsumeTopics("t"), kgo.ConsumerGroup("g"), kgo.TransactionalID("x"))
	nodes := kadm.NewACLs().Allow("User:node").Clusters().Operations(kadm.OpClusterAction).ResourcePatternType(kadm.ACLPatternLiteral)
	if _, err := kadm.NewClient(cl).CreateACLs(ctx, nodes); err != nil {
		t.Fatal(err)
	}
	if r, err := kadm.NewClient(cl).CreateTopic(ctx, 3, 3, nil, "t"); err != nil || r.Err != nil {
		t.Fatal(err, r.Err)
	}
	if err := cl.BeginTransaction(); err != nil {
		t.Fatal(err)
	}
	for _, partition := range []string{"a", "b", "c"} { // markers go to the leaders of all partitions
		if err := cl.ProduceSync(ctx, kgo.KeySliceRecord([]byte(partition), []byte("v"))).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	if err := cl.EndTransaction(ctx, kgo.TryCommit); err != nil {
		t.Fatal(err)
	}
	for read := 0; read < 3; {
		fetches := cl.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			t.Fatal(err)
		}
		read += fetches.NumRecords()
	}
}

// Invalid certificates fail the start with a clear error.
func TestSecure_BadStart(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		settings map[string]string
		want     string
	}{
		"no certificate": {nil, "listener SSL: no certificate: set ssl.keystore.location"},
		"no such file":   {map[string]string{"ssl.keystore.location": "nowhere", "ssl.keystore.password": "x"}, "listener SSL: ssl.keystore.location: stat nowhere"},
		"SASL":           {map[string]string{"listener.security.protocol.map": "SSL:SASL_PLAINTEXT"}, "nobody can log in by GSSAPI"},
	} {
		t.Run(name, func(t *testing.T) {
			settings := map[string]string{"listeners": "SSL://localhost:9092", "security.inter.broker.protocol": "SSL"}
			maps.Copy(settings, test.settings)
			if name == "SASL" {
				delete(settings, "security.inter.broker.protocol")
				settings["inter.broker.listener.name"], settings["sasl.mechanism.inter.broker.protocol"] = "SSL", "GSSAPI"
			}
			_, err := brokertest.TryStart(t, 1, broker.Config{Overrides: settings})
			if err == nil || !strings.Contains(err.Error(), test.want) {
				t.Errorf("error %v, want %q", err, test.want)
			}
		})
	}
}

// A dynamic config replaces a listener's certificate, as with Kafka's tools. An unusable one is rejected.
func TestSecure_NewCertificate(t *testing.T) {
	t.Parallel()
	b := brokertest.Start(t, 1, broker.Config{Overrides: map[string]string{
		"listeners": "PLAINTEXT://localhost:9092,SSL://localhost:9093", "ssl.keystore.location": "../../security/ssl/testdata/broker.p12", "ssl.keystore.password": "opensesame",
		"listener.name.ssl.ssl.allow.dn.changes": "true", "listener.name.ssl.ssl.allow.san.changes": "true",
	}})
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	use := func(file string) error {
		const own = "listener.name.ssl.ssl.keystore.location"
		r, err := b.Admin.AlterBrokerConfigs(ctx, []kadm.AlterConfig{{Op: kadm.SetConfig, Name: own, Value: &file}}, b.Nodes[0].NodeID())
		if err != nil {
			t.Fatal(err)
		}
		return r[0].Err
	}
	name := func() string {
		encrypted := tls.Client(b.Dial("localhost:9093"), clientTLS(t))
		if err := encrypted.HandshakeContext(ctx); err != nil {
			t.Fatal(err)
		}
		return encrypted.ConnectionState().PeerCertificates[0].Subject.CommonName
	}
	if err := use("nowhere.p12"); !errors.Is(err, kerr.InvalidRequest) || name() != "broker.test" {
		t.Errorf("no such file: %v", err)
	}
	if err := use("../../security/ssl/testdata/renamed.p12"); err != nil || name() != "renamed.test" {
		t.Errorf("another certificate: %v, and the listener has that of %s", err, name())
	}
}
