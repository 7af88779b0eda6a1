package console

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/internal/addon/console/scan"
	"sluice/internal/base/retry"
	kafkaclient "sluice/internal/client"
	"sluice/internal/client/logread"
	"sluice/internal/client/offsets"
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
	allRecords        visibility = iota
	committedRecords             // without aborted and open transactions
	recordsAndMarkers            // with the markers that end transactions
)

// fetcher reads a topic from its leaders, and passes over the offsets that it no longer has.
func (c *call) fetcher(t kmsg.MetadataResponseTopic, visible visibility) scan.Fetch {
	fetch := c.strictFetcher(t, visible)
	return func(ctx context.Context, r scan.Range) ([]*kgo.Record, int64, error) {
		records, next, err := fetch(ctx, r)
		if errors.Is(err, kerr.OffsetOutOfRange) { // retention overtook the scan
			kept, err := c.resolve(offsets.Span{From: offsets.Beginning}, t, []int32{r.Partition})
			return nil, max(r.Start, kept[r.Partition].Start), err
		}
		return records, next, err
	}
}

var errNoRecords = errors.New("the leader returns no records")

// completeFetcher reads every offset of a range, or fails.
func (c *call) completeFetcher(t kmsg.MetadataResponseTopic, visible visibility) scan.Fetch {
	fetch := c.strictFetcher(t, visible)
	return func(ctx context.Context, r scan.Range) (records []*kgo.Record, next int64, err error) {
		err = retryEmpty(ctx, errNoRecords, func() (err error) {
			records, next, err = fetch(ctx, r)
			if err == nil && next <= r.Start {
				return errNoRecords
			}
			return err
		})
		if errors.Is(err, kerr.OffsetOutOfRange) {
			err = explainf(err, "Offset %d of partition %d was deleted before it was read.", r.Start, r.Partition)
		}
		return records, next, cmp.Or(err, ctx.Err())
	}
}

// retryEmpty repeats a fetch while it fails for that reason, for at most emptyFetchPatience.
func retryEmpty(ctx context.Context, reason error, fetch func() error) error {
	waiting, cancel := context.WithTimeout(ctx, emptyFetchPatience)
	defer cancel()
	return retry.Every(emptyFetchPause).Do(waiting, func(err error) bool { return errors.Is(err, reason) }, fetch)
}

// strictFetcher fails with OFFSET_OUT_OF_RANGE at an offset that the topic no longer has. It waits for
// tiered storage, because a scan would take the empty response for the end.
func (c *call) strictFetcher(t kmsg.MetadataResponseTopic, visible visibility) scan.Fetch {
	return func(ctx context.Context, r scan.Range) ([]*kgo.Record, int64, error) {
		if err := checkPartition(t, &r.Partition); err != nil {
			return nil, 0, err
		}
		leader := t.Partitions[r.Partition].Leader
		if leader < 0 {
			return nil, 0, explainf(kerr.LeaderNotAvailable, "Partition %d has no leader.", r.Partition)
		}
		f := logread.Fetch{
			Topic: *t.Topic, TopicID: t.TopicID, Partition: r.Partition, Offset: r.Start,
			MaxBytes:  int32(min(r.End-r.Start, maxFetchOffsets)) * fetchBytesPerOffset,
			Committed: visible == committedRecords, Markers: visible == recordsAndMarkers,
		}
		var fetched *kmsg.FetchResponseTopicPartition
		err := retryEmpty(ctx, logread.ErrOffloaded, func() (err error) {
			fetched, err = f.Read(ctx, logread.Broker(c.fetchFrom, leader))
			if err == nil && len(fetched.RecordBatches) == 0 && f.Offset < fetched.HighWatermark {
				return f.CheckEmpty(ctx, c.client.Broker(int(leader)))
			}
			return err
		})
		if err != nil {
			return nil, 0, err
		}
		return kafkaclient.DecodeBatches(f.Options(), fetched)
	}
}

// checkPartition accepts nil, which stands for any or all partitions.
func checkPartition(t kmsg.MetadataResponseTopic, partition *int32) error {
	if partition != nil && (*partition < 0 || int(*partition) >= len(t.Partitions)) {
		return explainf(kerr.UnknownTopicOrPartition, "Topic %s has no partition %d.", *t.Topic, *partition)
	}
	return nil
}
