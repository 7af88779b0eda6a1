// Package billing is the application that billing_test.go tests. See docs/start/integration-tests.md.
package billing

import (
	"context"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Run writes an invoice for each order, until ctx ends.
func Run(ctx context.Context, brokers []string) error {
	client, err := kgo.NewClient(kgo.SeedBrokers(brokers...), kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders"))
	if err != nil {
		return err
	}
	defer client.Close()
	for {
		fetches := client.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return err
		}
		for order := range fetches.RecordsAll() {
			invoice := &kgo.Record{Topic: "invoices", Value: []byte("invoice for " + string(order.Value))}
			if err := client.ProduceSync(ctx, invoice).FirstErr(); err != nil {
				return err
			}
		}
	}
}
