package broker_test

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/broker"
)

func TestEphemeral_BehavesLikeAFullDisk(t *testing.T) {
	const recordBytes, fit = 256 << 10, 15
	b := start(t, broker.Config{Ephemeral: true, Overrides: map[string]string{"sluice.ephemeral.max.bytes": "4194304"}})
	c := client(t, b, kgo.AllowAutoTopicCreation(), kgo.DisableIdempotentWrite(), kgo.RecordRetries(0), kgo.ProducerBatchCompression(kgo.NoCompression()))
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
	if err := b.Ready(); err == nil || !strings.Contains(err.Error(), "sluice.ephemeral.max.bytes") {
		t.Errorf("ready: %v", err)
	}
	consumer, read := client(t, b, kgo.ConsumeTopics("big")), 0
	until(t, "the acknowledged records are read", func(ctx context.Context) (bool, error) {
		read += consumer.PollFetches(ctx).NumRecords()
		return read == fit, nil
	})
	if _, err := kadm.NewClient(c).DeleteTopic(t.Context(), "big"); err != nil {
		t.Fatal(err)
	}
	until(t, "the space is free", func(context.Context) (bool, error) { return b.Ready() == nil, nil })
	if err := produce("next"); err != nil {
		t.Fatal(err)
	}
}
