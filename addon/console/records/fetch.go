package records

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/addon/console/call"
	"sluice/addon/console/scan"
	kafkaclient "sluice/client"
	"sluice/internal/retry"
	"sluice/protocol/logread"
)

const (
	// A fetch asks for fetchBytesPerOffset for each offset that it needs, up to maxFetchOffsets.
	fetchBytesPerOffset = 1 << 10
	maxFetchOffsets     = 1 << 10

	emptyFetchPause    = 100 * time.Millisecond
	emptyFetchPatience = 15 * time.Second
)

// visibility selects what a fetch returns.
type visibility int

const (
	AllRecords        visibility = iota
	committedRecords             // without aborted and open transactions
	recordsAndMarkers            // with the markers that end transactions
)

// Fetcher reads a topic from its leaders, and passes over the offsets that it does not have.
func Fetcher(c *call.Call, t kmsg.MetadataResponseTopic, visible visibility) scan.Fetch {
	return func(ctx context.Context, r scan.Range) ([]*kgo.Record, int64, error) {
		chunk, err := readNext(c, ctx, t, visible, r)
		if errors.Is(err, kerr.OffsetOutOfRange) { // beyond the end
			return nil, r.Start, nil
		}
		return chunk.Records, chunk.Next, err
	}
}

var errNoRecords = errors.New("the leader returns no records")

// completeFetcher reads every offset of a range, or fails.
func completeFetcher(c *call.Call, t kmsg.MetadataResponseTopic, visible visibility) scan.Fetch {
	policy := retry.Policy{First: emptyFetchPause, Patience: emptyFetchPatience}
	return func(ctx context.Context, r scan.Range) ([]*kgo.Record, int64, error) {
		var chunk kafkaclient.Chunk
		err := policy.Do(ctx, func(err error) bool { return errors.Is(err, errNoRecords) }, func() (err error) {
			chunk, err = readNext(c, ctx, t, visible, r)
			if err == nil && chunk.Next <= r.Start {
				return errNoRecords
			}
			return err
		})
		if chunk.Outcome == kafkaclient.Deleted || errors.Is(err, kerr.OffsetOutOfRange) {
			err = call.Explainf(kerr.OffsetOutOfRange, "Offset %d of partition %d was deleted before it was read.", r.Start, r.Partition)
		}
		return chunk.Records, chunk.Next, cmp.Or(err, ctx.Err())
	}
}

// readNext reads from the start of a range, and waits for tiered storage.
func readNext(c *call.Call, ctx context.Context, t kmsg.MetadataResponseTopic, visible visibility, r scan.Range) (kafkaclient.Chunk, error) {
	if err := checkPartition(t, &r.Partition); err != nil {
		return kafkaclient.Chunk{}, err
	}
	leader := t.Partitions[r.Partition].Leader
	if leader < 0 {
		return kafkaclient.Chunk{}, call.Explainf(kerr.LeaderNotAvailable, "Partition %d has no leader.", r.Partition)
	}
	f := logread.Fetch{
		Topic: *t.Topic, TopicID: t.TopicID, Partition: r.Partition, Offset: r.Start,
		MaxBytes:  int32(min(r.End-r.Start, maxFetchOffsets)) * fetchBytesPerOffset,
		Committed: visible == committedRecords, Markers: visible == recordsAndMarkers,
	}
	return kafkaclient.AwaitDownload(ctx, emptyFetchPatience, func() (kafkaclient.Chunk, error) {
		return kafkaclient.ReadNext(ctx, logread.Broker(c.FetchFrom, leader), f)
	})
}

// checkPartition accepts nil, which stands for any or all partitions.
func checkPartition(t kmsg.MetadataResponseTopic, partition *int32) error {
	if partition != nil && (*partition < 0 || int(*partition) >= len(t.Partitions)) {
		return call.Explainf(kerr.UnknownTopicOrPartition, "Topic %s has no partition %d.", *t.Topic, *partition)
	}
	return nil
}
