package offsets

// This file reads records, for the positions that ListOffsets cannot find.

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"sluice/client"
	"sluice/internal/progress"
	"sluice/internal/retry"
	"sluice/protocol/logread"
)

const (
	maxReaders    = 8 // partitions that are read at once
	maxFetchBytes = 1 << 20
	fetchWait     = 250 * time.Millisecond
	readPatience  = time.Minute // the caller's context usually ends first
)

var (
	errNoRecords       = errors.New("the leader returns no records")
	errOpenTransaction = errors.New("a transaction is open")
)

// findByReading calls find for each partition, and returns the position of the offsets that it has found.
func findByReading(ctx context.Context, cl *kgo.Client, ranges Ranges, purpose string, find func(context.Context, reader, Range) (int64, error)) (Position, error) {
	var mu sync.Mutex // guards each
	each := map[string]map[int32]int64{}
	for topic := range ranges {
		each[topic] = map[int32]int64{}
	}
	readers, ctx := errgroup.WithContext(ctx)
	readers.SetLimit(maxReaders)
	for topic, partitions := range ranges {
		leaders := &client.Leaders{Kafka: cl, Name: topic, Patience: readPatience}
		open := sync.OnceValue(func() error {
			return leaders.Retry(ctx, func(ctx context.Context) error { return leaders.Open(ctx, new(string)) })
		})
		for partition, r := range partitions {
			readers.Go(func() error {
				offset, err := find(ctx, reader{leaders, open, partition}, r)
				if err == nil {
					progress.Made(ctx)
				}
				mu.Lock()
				defer mu.Unlock()
				each[topic][partition] = offset
				return client.Failed(fmt.Sprintf("read %s-%d to %s", topic, partition, purpose), err, "")
			})
		}
	}
	return AtEach(each), readers.Wait()
}

// reader reads one partition.
type reader struct {
	leaders   *client.Leaders
	open      func() error // opens leaders, once for all partitions of the topic
	partition int32
}

// read returns some records from an offset on, and a later offset at which to continue. A view of
// committed records fails with errOpenTransaction at the last stable offset.
func (p reader) read(ctx context.Context, offset int64, maxBytes int32, view View) (records []*kgo.Record, next int64, _ error) {
	if err := p.open(); err != nil {
		return nil, 0, err
	}
	f := logread.Fetch{Partition: p.partition, Offset: offset, MaxBytes: maxBytes, Committed: view != Uncommitted, Wait: fetchWait}
	// The offset is below an end that a leader has named, so the present leader's is about to rise.
	err := retry.Every(fetchWait).Do(ctx, func(err error) bool { return errors.Is(err, errNoRecords) }, func() error {
		c, err := p.leaders.AwaitNext(ctx, f)
		switch c.Outcome {
		case client.OpenTransaction:
			return errOpenTransaction
		case client.End:
			return errNoRecords
		default:
			records, next = c.Records, c.Next
			return err
		}
	})
	return records, next, err
}
