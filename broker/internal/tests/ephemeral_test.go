package tests

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/broker/assembly/broker"
	"sluice/broker/brokertest"
)

func TestEphemeral_BehavesLikeAFullDisk(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const recordBytes, fit = 256 << 10, 15
		b := brokertest.Start(t, 1, broker.Config{Overrides: map[string]string{"sluice.ephemeral.max.bytes": "4194304"}})
		c := b.Client(kgo.AllowAutoTopicCreation(), kgo.DisableIdempotentWrite(), kgo.RecordRetries(0), kgo.ProducerBatchCompression(kgo.NoCompression()))
		produce := func(topic string) error {
			return c.ProduceSync(t.Context(), &kgo.Record{Topic: topic, Value: make([]byte, recordBytes)}).FirstErr()
		}
		for range fit {
			if err := produce("big"); err != nil {
				t.Fatal(err)
			}
		}
		if err := produce("big"); !errors.Is(err, kerr.KafkaStorageError) {
			t.Fatalf("produce beyond the cap: %v", err)
		}
		if err := b.Nodes[0].Ready(); err == nil || !strings.Contains(err.Error(), "sluice.ephemeral.max.bytes") {
			t.Errorf("ready: %v", err)
		}
		consumer, read := b.Client(kgo.ConsumeTopics("big")), 0
		brokertest.Until(t, "the acknowledged records are read", func(ctx context.Context) (bool, error) {
			read += consumer.PollFetches(ctx).NumRecords()
			return read == fit, nil
		})
		if _, err := kadm.NewClient(c).DeleteTopic(t.Context(), "big"); err != nil {
			t.Fatal(err)
		}
		brokertest.Until(t, "the space is free", func(context.Context) (bool, error) { return b.Nodes[0].Ready() == nil, nil })
		if err := produce("next"); err != nil {
			t.Fatal(err)
		}
	})
}
