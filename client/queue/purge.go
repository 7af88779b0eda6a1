package queue

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/internal/retry"
	"sluice/protocol/ext/queuewire"
)

// workerStart outlasts two default heartbeat intervals, because a queue with workers is theirs to start.
var workerStart = retry.Policy{First: retryBackoff, Patience: 12 * time.Second}

// Purge finishes all of a queue's records, including those in flight, and returns how many there
// were just before. Consumers may stay connected. Other groups of the topic are not affected.
// Records from an open transaction on stay, so that the transaction is not delivered in part.
func (c *Client) Purge(ctx context.Context, name string) (purged int64, err error) {
	return c.PurgeBefore(ctx, name, nil)
}

// PurgeBefore is Purge for the records before the ends of an Extent, or for all if ends is nil. The
// count includes the later ones.
func (c *Client) PurgeBefore(ctx context.Context, name string, ends kadm.Offsets) (purged int64, err error) {
	partitions, err := c.startedPartitions(ctx, name)
	if err != nil || len(partitions) == 0 {
		return 0, err
	}
	current, err := offsetsOf(c.admin.ListEndOffsets(ctx, topicsOf(partitions)...))
	if err != nil {
		return 0, err
	}
	var offsets kadm.Offsets
	for _, p := range partitions {
		offsets.Add(limited(current[p.Topic][p.Partition], ends))
		purged += p.Total() - p.Uncommitted
	}
	request := offsetsRequest(name, offsets)
	queuewire.Put(&request.UnknownTags, queuewire.Purge{})
	return purged, retryStep(ctx, func() error { return c.alterOffsets(ctx, request) })
}

// startedPartitions starts a queue if that is needed, and returns its partitions with their status.
func (c *Client) startedPartitions(ctx context.Context, name string) ([]Partition, error) {
	for range workerStart.Loop(ctx) {
		r, err := c.inspect(ctx, name, 0)
		if err != nil || !r.notStarted || len(r.partitions) == 0 {
			return r.partitions, err
		}
		if r.taken { // the queue cannot start, and has nothing to purge
			return nil, nil
		}
		err = c.TryStart(ctx, name)
		if err != nil && !kerr.IsRetriable(err) {
			return nil, err
		}
	}
	return nil, fmt.Errorf("%s: %w", name, ErrNotStarted)
}

// PurgeDead discards a queue's dead letters and returns their number.
func (c *Client) PurgeDead(ctx context.Context, name string) (int64, error) {
	return c.PurgeDeadBefore(ctx, name, nil)
}

// PurgeDeadBefore is PurgeDead for the letters before the ends of an Extent, or for all if ends is nil.
func (c *Client) PurgeDeadBefore(ctx context.Context, name string, ends kadm.Offsets) (int64, error) {
	topic, err := c.deadLetterTopic(ctx, name)
	if err != nil {
		return 0, err
	}
	letters, err := c.deadLetters(ctx, name, topic)
	if err != nil || letters.to == nil {
		return 0, err
	}
	letters.limitTo(ends)
	purged := letters.count()
	for index, end := range letters.to[topic] {
		letters.advance(index, max(end.At, letters.from[topic][index].At))
	}
	if err := letters.commit(ctx); err != nil {
		return 0, err
	}
	return purged, letters.trim(ctx)
}
