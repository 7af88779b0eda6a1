package queue

import (
	"context"

	"github.com/twmb/franz-go/pkg/kadm"

	"sluice/internal/queue/queuewire"
)

// Purge finishes all of a queue's records, including those in flight, and returns how many there
// were just before. Consumers may stay connected. Other groups of the topic are not affected.
// Records from an open transaction on stay, so that the transaction is not delivered in part.
func (c *Client) Purge(ctx context.Context, name string) (purged int64, err error) {
	if _, err := c.settings(ctx, name); err != nil {
		return 0, err
	}
	partitions, err := c.partitions(ctx, name, &queuewire.Inspect{})
	if err != nil || len(partitions) == 0 {
		return 0, err
	}
	ends, err := offsetsOf(c.admin.ListEndOffsets(ctx, topicsOf(partitions)...))
	if err != nil {
		return 0, err
	}
	var offsets kadm.Offsets
	for _, p := range partitions {
		offsets.Add(ends[p.Topic][p.Partition])
		purged += p.Total() - p.Uncommitted
	}
	return purged, retryStep(ctx, func() error { return c.moveStart(ctx, name, offsets, true) })
}

// PurgeDead discards a queue's dead letters and returns their number.
func (c *Client) PurgeDead(ctx context.Context, name string) (int64, error) {
	topic, err := c.deadLetterTopic(ctx, name)
	if err != nil {
		return 0, err
	}
	letters, err := c.deadLetters(ctx, name, topic)
	if err != nil || letters.to == nil {
		return 0, err
	}
	purged := letters.count()
	letters.from = letters.to
	if err := letters.commit(ctx); err != nil {
		return 0, err
	}
	return purged, letters.trim(ctx)
}
