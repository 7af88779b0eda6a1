package queue

import (
	"context"

	"github.com/twmb/franz-go/pkg/kadm"

	"sluice/internal/contract/queuewire"
)

// Purge finishes all of a queue's records, including those in flight, and returns how many there
// were just before. Consumers may stay connected. Other groups of the topic are not affected.
// Records from an open transaction on stay, so that the transaction is not delivered in part.
func (c *Client) Purge(ctx context.Context, name string) (purged int64, err error) {
	return c.PurgeBefore(ctx, name, nil)
}

// PurgeBefore is Purge for the records before the ends of an Extent, or for all if ends is nil. The
// count includes the later ones.
func (c *Client) PurgeBefore(ctx context.Context, name string, ends kadm.Offsets) (purged int64, err error) {
	if _, err := c.settings(ctx, name); err != nil {
		return 0, err
	}
	partitions, err := c.partitions(ctx, name, &queuewire.Inspect{})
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
	return purged, retryStep(ctx, func() error { return c.moveStart(ctx, name, offsets, true) })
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
