package broker_test

import (
	"context"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/broker"
	"sluice/broker/memnet"
)

// When clients hold all of max.connections, the inter-broker listener still accepts its connections
// and a client's is closed.
func TestListeners_InterBrokerBypassesMaxConnections(t *testing.T) {
	network := new(memnet.Network)
	b, err := broker.Start(t.Context(), broker.Config{Dev: true, Ephemeral: true, Network: network, Overrides: map[string]string{
		"listeners": "BROKERS://brokers:9092,CLIENTS://clients:9093", "inter.broker.listener.name": "BROKERS",
		"listener.security.protocol.map": "BROKERS:PLAINTEXT,CLIENTS:PLAINTEXT",
		"max.connections":                "1", "listener.name.brokers.max.connections": "10",
	}})
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := b.Stop(context.Background()); err != nil {
			t.Error(err)
		}
	}()
	client, err := network.DialContext(t.Context(), "tcp", "clients:9093")
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	other, err := kgo.NewClient(kgo.SeedBrokers("brokers:9092"), kgo.Dialer(network.DialContext), kgo.AllowAutoTopicCreation(), kgo.DefaultProduceTopic("t"))
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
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
