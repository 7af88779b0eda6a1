package queue

import (
	"context"
	"errors"
)

// PreviewPurge returns the number of records that Purge would finish now.
func (c *Client) PreviewPurge(ctx context.Context, name string) (int64, error) {
	d, err := c.Describe(ctx, name)
	for _, p := range d.Partitions {
		err = errors.Join(err, p.err)
	}
	return d.Total() - d.Uncommitted, err
}

// PreviewLetters returns how many dead letters a redrive or a purge would take now, and how many
// there are. Without letters, it would take all. Unlike those operations, it fences no redrive.
func (c *Client) PreviewLetters(ctx context.Context, name string, letters []Letter) (taken, total int64, err error) {
	topic, err := c.deadLetterTopic(ctx, name)
	if err != nil {
		return 0, 0, err
	}
	b, err := c.deadLetters(ctx, name, topic)
	if err != nil || len(letters) == 0 {
		return b.count(), b.count(), err
	}
	letters, err = b.choose(ctx, letters)
	return int64(len(letters)), b.count(), err
}

// PreviewDelete returns what Delete would do now, or why it would refuse.
func (c *Client) PreviewDelete(ctx context.Context, name string) (Deleted, error) {
	return c.remove(ctx, name, true)
}
