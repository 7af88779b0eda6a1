// Orders writes two orders and reads them in a consumer group. See docs/start/first-application.md.
package main

import (
	"cmp"
	"context"
	"fmt"
	"log"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func main() {
	if err := run(cmp.Or(os.Getenv("BOOTSTRAP"), "localhost:9092")); err != nil {
		log.Fatal(err)
	}
}

func run(bootstrap string) error {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	items := []string{"tea", "coffee"}

	client, err := kgo.NewClient(kgo.SeedBrokers(bootstrap), kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders"))
	if err != nil {
		return err
	}
	defer client.Close()

	for _, item := range items {
		record := &kgo.Record{Topic: "orders", Key: []byte("alice"), Value: []byte(item)}
		if err := client.ProduceSync(ctx, record).FirstErr(); err != nil {
			return err
		}
	}

	for read := 0; read < len(items); {
		fetches := client.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return err
		}
		for _, record := range fetches.Records() {
			fmt.Printf("offset %d: %s ordered %s\n", record.Offset, record.Key, record.Value)
			read++
		}
	}
	return client.CommitUncommittedOffsets(ctx)
}
