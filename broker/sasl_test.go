package broker_test

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"sluice/broker"
	"sluice/broker/memnet"
)

// startSASLCluster starts the three nodes that docs/operate/authentication.md describes.
func startSASLCluster(ctx context.Context, t *testing.T, log *zap.Logger) *memnet.Network {
	t.Helper()
	accounts := []string{"SCRAM-SHA-512=[name=node,password=a]", "SCRAM-SHA-512=[name=alice,password=secret]"}
	return startFormattedNodes(ctx, t, accounts, func(i int) broker.Config {
		return broker.Config{Dev: true, Log: log, Overrides: map[string]string{
			"node.id": fmt.Sprint(i + 1), "listeners": fmt.Sprintf("BROKER://node%d:9092,CONTROLLER://node%[1]d:9093", i+1),
			"controller.quorum.voters": "1@node1:9093,2@node2:9093,3@node3:9093", "controller.listener.names": "CONTROLLER",
			"listener.security.protocol.map": "BROKER:SASL_SSL,CONTROLLER:SASL_SSL", "inter.broker.listener.name": "BROKER",
			"sasl.enabled.mechanisms": "SCRAM-SHA-512", "sasl.mechanism.inter.broker.protocol": "SCRAM-SHA-512",
			"listener.name.controller.sasl.enabled.mechanisms": "PLAIN", "sasl.mechanism.controller.protocol": "PLAIN",
			"listener.name.broker.scram-sha-512.sasl.jaas.config": `org.apache.kafka.common.security.scram.ScramLoginModule required username="node" password="a";`,
			"listener.name.controller.plain.sasl.jaas.config":     `org.apache.kafka.common.security.plain.PlainLoginModule required username="node" password="b" user_node="b";`,
			"ssl.keystore.location":                               "ssl/testdata/broker.p12", "ssl.keystore.password": "opensesame",
			"ssl.truststore.location": "ssl/testdata/trust.p12", "ssl.truststore.password": "opensesame",
			"ssl.client.auth": "required", "min.insync.replicas": "3", "broker.heartbeat.interval.ms": "200",
			"controller.quorum.election.timeout.ms": "300", "controller.quorum.fetch.timeout.ms": "600", "broker.session.timeout.ms": "2000",
		}}
	})
}

// startFormattedNodes formats three nodes with the given SCRAM accounts, and starts them.
func startFormattedNodes(ctx context.Context, t *testing.T, accounts []string, configOf func(i int) broker.Config) *memnet.Network {
	t.Helper()
	c := &threeNodes{t: t, network: new(memnet.Network)}
	var wait sync.WaitGroup
	for i := range c.nodes {
		config := configOf(i)
		config.DataDir, config.Network = t.TempDir(), c.network
		wait.Go(func() {
			_, err := broker.Format(config, broker.Formatting{ClusterID: "Yk3SZXvOQ8yQr3qcrDKWPA", SCRAM: accounts})
			if err == nil {
				c.nodes[i], err = broker.Start(ctx, config)
			}
			if err != nil {
				t.Error(err)
			}
		})
	}
	wait.Wait()
	t.Cleanup(func() {
		for i := range c.nodes {
			wait.Go(func() { c.stop(i) })
		}
		wait.Wait()
	})
	if t.Failed() {
		t.FailNow()
	}
	return c.network
}

func TestSASL_Cluster(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	core, logs := observer.New(zap.DebugLevel)
	network := startSASLCluster(ctx, t, zap.New(core))
	secure := clientTLS(t)
	secure.Certificates = nil // SASL_SSL ignores the unprefixed ssl.client.auth
	client := func(password string) *kgo.Client {
		cl, err := kgo.NewClient(kgo.SeedBrokers("node1:9092"), kgo.SASL(scram.Auth{User: "alice", Pass: password}.AsSha512Mechanism()),
			kgo.Dialer(func(ctx context.Context, kind, address string) (net.Conn, error) {
				conn, err := network.DialContext(ctx, kind, address)
				return tls.Client(conn, secure), err
			}))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(cl.Close)
		return cl
	}
	cl := client("secret")
	if _, err := kadm.NewClient(cl).CreateTopic(ctx, 1, 3, nil, "t"); err != nil {
		t.Fatal(err)
	}
	if err := cl.ProduceSync(ctx, &kgo.Record{Topic: "t"}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	if logs.FilterField(zap.String("api", "CreateTopics")).FilterField(zap.String("user", "alice")).Len() == 0 {
		t.Error("the request did not carry the principal")
	}
	if err := client("wrong").Ping(ctx); !errors.Is(err, kerr.SaslAuthenticationFailed) {
		t.Errorf("wrong password: %v", err)
	}
}
