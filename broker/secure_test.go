package broker_test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/broker"
	"sluice/broker/memnet"
)

// clientTLS returns the TLS config of a client that trusts the brokers and is trusted by them.
func clientTLS(t *testing.T) *tls.Config {
	t.Helper()
	authority, err := os.ReadFile("ssl/testdata/authority.pem")
	if err != nil {
		t.Fatal(err)
	}
	own, err := tls.LoadX509KeyPair("ssl/testdata/chain.pem", "ssl/testdata/key.pem")
	if err != nil {
		t.Fatal(err)
	}
	trusted := x509.NewCertPool()
	trusted.AppendCertsFromPEM(authority)
	return &tls.Config{RootCAs: trusted, Certificates: []tls.Certificate{own}, ServerName: "localhost"}
}

// Three nodes use mutual TLS with clients, between brokers and in the quorum. Between brokers they
// have only CLUSTER_ACTION.
func TestSecure_Cluster(t *testing.T) {
	c := startNodes(t, clientTLS(t))
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	cl := c.client(kgo.DefaultProduceTopic("t"), kgo.ConsumeTopics("t"), kgo.ConsumerGroup("g"), kgo.TransactionalID("x"))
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
			for key, value := range test.settings {
				settings[key] = value
			}
			if name == "SASL" {
				delete(settings, "security.inter.broker.protocol")
				settings["inter.broker.listener.name"], settings["sasl.mechanism.inter.broker.protocol"] = "SSL", "GSSAPI"
			}
			b, err := broker.Start(t.Context(), broker.Config{Dev: true, Ephemeral: true, Network: new(memnet.Network), Overrides: settings})
			if err == nil {
				_ = b.Stop(t.Context())
			}
			if err == nil || !strings.Contains(err.Error(), test.want) {
				t.Errorf("error %v, want %q", err, test.want)
			}
		})
	}
}

// A dynamic config replaces a listener's certificate, as with Kafka's tools. An unusable one is rejected.
func TestSecure_NewCertificate(t *testing.T) {
	network := new(memnet.Network)
	b, err := broker.Start(t.Context(), broker.Config{Dev: true, Ephemeral: true, Network: network, Overrides: map[string]string{
		"listeners": "PLAINTEXT://localhost:9092,SSL://localhost:9093", "ssl.keystore.location": "ssl/testdata/broker.p12", "ssl.keystore.password": "opensesame",
		"listener.name.ssl.ssl.allow.dn.changes": "true", "listener.name.ssl.ssl.allow.san.changes": "true",
	}})
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := b.Stop(context.Background()); err != nil {
			t.Error(err)
		}
	}()
	cl, err := kgo.NewClient(kgo.SeedBrokers("localhost:9092"), kgo.Dialer(network.DialContext))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	use := func(file string) error {
		const own = "listener.name.ssl.ssl.keystore.location"
		r, err := kadm.NewClient(cl).AlterBrokerConfigs(ctx, []kadm.AlterConfig{{Op: kadm.SetConfig, Name: own, Value: &file}}, b.NodeID())
		if err != nil {
			t.Fatal(err)
		}
		return r[0].Err
	}
	name := func() string {
		conn, err := network.DialContext(ctx, "tcp", "localhost:9093")
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		encrypted := tls.Client(conn, clientTLS(t))
		if err := encrypted.HandshakeContext(ctx); err != nil {
			t.Fatal(err)
		}
		return encrypted.ConnectionState().PeerCertificates[0].Subject.CommonName
	}
	if err := use("nowhere.p12"); !errors.Is(err, kerr.InvalidRequest) || name() != "broker.test" {
		t.Errorf("no such file: %v", err)
	}
	if err := use("ssl/testdata/renamed.p12"); err != nil || name() != "renamed.test" {
		t.Errorf("another certificate: %v, and the listener has that of %s", err, name())
	}
}
