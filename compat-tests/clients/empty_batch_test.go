package clients

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/compat-tests/sluicetest"
)

// Compaction keeps the header of each producer's last batch, here at the end of the first segment.
func TestSegmentEndsWithAnEmptyBatch(t *testing.T) {
	log := compacted{topic: fmt.Sprint("empty-", time.Now().UnixNano()), bootstrap: bootstrap(t, "--set", "log.cleaner.backoff.ms=100"), end: 4}
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	newClient := func() *kgo.Client {
		cl, err := kgo.NewClient(kgo.SeedBrokers(log.bootstrap), kgo.ProducerBatchCompression(kgo.NoCompression()))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(cl.Close)
		return cl
	}
	configs := map[string]*string{"cleanup.policy": new("compact"), "segment.bytes": new("1048576"), "min.cleanable.dirty.ratio": new("0.01")}
	if _, err := kadm.NewClient(newClient()).CreateTopic(ctx, 1, 1, configs, log.topic); err != nil {
		t.Fatal(err)
	}
	large := make([]byte, 600_000) // a segment has room for one
	for _, r := range []*kgo.Record{
		{Key: []byte("a"), Value: large}, {Key: []byte("b"), Value: []byte("replaced")},
		{Key: []byte("b"), Value: large}, {Key: []byte("c"), Value: large},
	} {
		r.Topic = log.topic
		if err := newClient().ProduceSync(ctx, r).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	want := []int64{0, 2, 3}
	sluicetest.Eventually(t, time.Minute, func(ctx context.Context) error {
		records, err := readCompacted(ctx, log, 0)
		if got := offsetsOf(records); err == nil && !slices.Equal(got, want) {
			return fmt.Errorf("read the offsets %v, want %v", got, want)
		}
		return err
	})

	checkEveryReader(ctx, t, log, 0, want)
}

// checkEveryReader has each library, except those that are named, read the log from an offset.
func checkEveryReader(ctx context.Context, t *testing.T, log compacted, start int64, want []int64, except ...string) {
	for _, reader := range compactedReaders {
		if slices.Contains(except, reader.client) {
			continue
		}
		t.Run(reader.client, func(t *testing.T) {
			skipUnasked(t, reader.client)
			var got []int64
			var err error
			if reader.run != nil {
				got, err = reader.run(ctx, log, start)
			} else {
				got = slices.Concat(runCompacted(t, reader.client, reader.command, log, []int64{start})...)
			}
			if err != nil || !slices.Equal(got, want) {
				t.Errorf("from %d: read the offsets %v, want %v; %v", start, got, want, err)
			}
		})
	}
}
