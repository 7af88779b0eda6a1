package tests

import (
	"context"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/broker/assembly/broker"
	"sluice/broker/brokertest"
)

// When clients hold all of max.connections, the inter-broker listener still accepts its connections
// and a client's is closed.
func TestListeners_InterBrokerBypassesMaxConnections(t *testing.T) {
	t.Parallel()
	c := brokertest.Start(t, 1, broker.Config{Overrides: map[string]string{
		"listeners": "BROKERS://brokers:9092,CLIENTS://clients:9093", "inter.broker.listener.name": "BROKERS",
		"listener.security.protocol.map": "BROKERS:PLAINTEXT,CLIENTS:PLAINTEXT",
		"max.connections":                "1", "listener.name.brokers.max.connections": "10",
	}})
	client := c.Dial("clients:9093")
	other := c.Client(kgo.SeedBrokers("brokers:9092"), kgo.AllowAutoTopicCreation(), kgo.DefaultProduceTopic("t"))
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	if err := other.ProduceSync(ctx, kgo.StringRecord("v")).FirstErr(); err != nil {
		t.Errorf("the listener between brokers is locked: %v", err)
	}
	if err := client.SetReadDeadline(time.Now().Add(30 * time.Second)); err != nil {
		t.Fatal(err)
	}
	if n, err := client.Read(make([]byte, 1)); err == nil || n > 0 {
		t.Error("the client's connection stays above max.connections")
	}
}
