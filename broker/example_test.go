package broker_test

import (
	"context"
	"fmt"
	"log"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/broker"
	"sluice/broker/memnet"
)

// An in-memory broker on a free port, for one test.
func ExampleStart() {
	ctx := context.Background()
	b, err := broker.Start(ctx, broker.Config{Dev: true, Ephemeral: true, Listen: "127.0.0.1:0"})
	if err != nil {
		log.Fatal(err)
	}
	defer b.Stop(ctx)

	client, err := kgo.NewClient(kgo.SeedBrokers(b.Address()), kgo.AllowAutoTopicCreation(), kgo.ConsumeTopics("orders"))
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	if err := client.ProduceSync(ctx, &kgo.Record{Topic: "orders", Value: []byte("tea")}).FirstErr(); err != nil {
		log.Fatal(err)
	}
	client.PollFetches(ctx).EachRecord(func(r *kgo.Record) { fmt.Printf("%s\n", r.Value) })
	// Output: tea
}

// Several brokers on an in-memory network, with Kafka settings. They use no system ports, so they
// can run under testing/synctest.
func ExampleStart_network() {
	ctx := context.Background()
	network := new(memnet.Network)
	for _, address := range []string{"east:9092", "west:9092"} {
		b, err := broker.Start(ctx, broker.Config{
			Dev: true, Ephemeral: true, Network: network, Listen: address, Overrides: map[string]string{"num.partitions": "3"},
		})
		if err != nil {
			log.Fatal(err)
		}
		defer b.Stop(ctx)
	}
	client, err := kgo.NewClient(kgo.SeedBrokers("west:9092"), kgo.Dialer(network.DialContext), kgo.AllowAutoTopicCreation())
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	record, err := client.ProduceSync(ctx, &kgo.Record{Topic: "orders", Value: []byte("tea")}).First()
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("written at offset", record.Offset)
	// Output: written at offset 0
}

// One broker for many tests, reset before each.
func ExampleBroker_Reset() {
	ctx := context.Background()
	b, err := broker.Start(ctx, broker.Config{Dev: true, Ephemeral: true, Listen: "127.0.0.1:0"})
	if err != nil {
		log.Fatal(err)
	}
	defer b.Stop(ctx)
	for range 2 {
		client, err := kgo.NewClient(kgo.SeedBrokers(b.Address()), kgo.AllowAutoTopicCreation())
		if err != nil {
			log.Fatal(err)
		}
		record, err := client.ProduceSync(ctx, &kgo.Record{Topic: "orders", Value: []byte("tea")}).First()
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println("written at offset", record.Offset)
		client.Close()
		if err := b.Reset(ctx); err != nil {
			log.Fatal(err)
		}
	}
	// Output:
	// written at offset 0
	// written at offset 0
}
