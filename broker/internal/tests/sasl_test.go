package tests

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"sluice/broker/assembly/broker"
	"sluice/broker/brokertest"
)

// startFormatted formats the nodes' disks with the given SCRAM accounts, and starts them.
func startFormatted(c *brokertest.Separate, accounts ...string) {
	c.Helper()
	c.UseDisks()
	for _, node := range c.Configs {
		c.Must(broker.Format(node, broker.Formatting{ClusterID: brokertest.ClusterID, SCRAM: accounts}))
	}
	c.StartNodes()
}

// The nodes are those that docs/operate/authentication.md describes.
func TestSASL_Cluster(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	core, logs := observer.New(zap.DebugLevel)
	c := threeNodes(t)
	c.Configure(map[string]string{
		"listener.security.protocol.map": "BROKER:SASL_SSL,CONTROLLER:SASL_SSL", "ssl.client.auth": "required", "min.insync.replicas": "3",
		"sasl.enabled.mechanisms": "SCRAM-SHA-512", "sasl.mechanism.inter.broker.protocol": "SCRAM-SHA-512",
		"listener.name.controller.sasl.enabled.mechanisms": "PLAIN", "sasl.mechanism.controller.protocol": "PLAIN",
		"listener.name.broker.scram-sha-512.sasl.jaas.config": `org.apache.kafka.common.security.scram.ScramLoginModule required username="node" password="a";`,
		"listener.name.controller.plain.sasl.jaas.config":     `org.apache.kafka.common.security.plain.PlainLoginModule required username="node" password="b" user_node="b";`,
	})
	useCertificate(c)
	for id := range c.Configs {
		c.Configs[id].Log = zap.New(core)
	}
	startFormatted(c, "SCRAM-SHA-512=[name=node,password=a]", "SCRAM-SHA-512=[name=alice,password=secret]")
	secure := clientTLS(t)
	secure.Certificates = nil // SASL_SSL ignores the unprefixed ssl.client.auth
	client := func(password string) *kgo.Client {
		return c.BareClient(dialTLS(c, secure), kgo.SASL(scram.Auth{User: "alice", Pass: password}.AsSha512Mechanism()))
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
