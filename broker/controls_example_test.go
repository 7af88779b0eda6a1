package broker_test

import (
	"context"
	"fmt"
	"log"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/broker"
)

// Without idempotence, a lost acknowledgement duplicates a record.
func ExampleControls() {
	ctx := context.Background()
	b, err := broker.Start(ctx, broker.Config{Dev: true, Ephemeral: true, Listen: "127.0.0.1:0"})
	if err != nil {
		log.Fatal(err)
	}
	defer b.Stop(ctx)
	client, err := kgo.NewClient(kgo.SeedBrokers(b.Address()), kgo.AllowAutoTopicCreation(),
		kgo.DisableIdempotentWrite(), kgo.MetadataMinAge(10*time.Millisecond))
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()

	if _, err := b.Controls().AddFault(broker.Fault{API: "Produce", Drop: broker.DropAfter, Count: 1}); err != nil {
		log.Fatal(err)
	}
	record, err := client.ProduceSync(ctx, &kgo.Record{Topic: "orders"}).First()
	fmt.Println("offset", record.Offset, err)
	// Output: offset 1 <nil>
}
