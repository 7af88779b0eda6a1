package await

import (
	"context"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/client/queue"
	"sluice/internal/units"
	"sluice/protocol/ext/queuewire"
)

// Queue waits until a queue has no unfinished record. Dead letters do not count.
func Queue(ctx context.Context, cl *kgo.Client, name string) error {
	c := newRemote(cl)
	return poll(ctx, func() error { return queueEmpty(ctx, c, name) })
}

// queueEmpty counts again while the logs stand still, because a worker can add a job to a partition that
// is counted already, and then finish its own in one that is not.
func queueEmpty(ctx context.Context, c cluster, name string) error {
	topics, err := queueWithout(ctx, c, name, queue.Counts.Total)
	if err != nil {
		return err
	}
	if len(topics) == 0 {
		return fmt.Errorf("queue %s has no topic that the user may describe", name)
	}
	before := c.logs(ctx, topics)
	if _, err := queueWithout(ctx, c, name, queue.Counts.Total); err != nil {
		return err
	}
	return unchanged(before, c.logs(ctx, topics))
}

// queueWithout returns a queue's topics if it has none of the jobs that count.
func queueWithout(ctx context.Context, c cluster, name string, count func(queue.Counts) int64) ([]string, error) {
	d, err := c.queue(ctx, name)
	if err != nil {
		return nil, err
	}
	for _, p := range d.Partitions {
		// A group that delays the deletion of finished jobs changes no count.
		onlyHeld := len(p.Problems) == 1 && p.Problems[0].Reason == queuewire.DeletionHeld
		if p.Problem != "" && !onlyHeld {
			return nil, fmt.Errorf("queue %s cannot be counted: %s", name, p.Problem)
		}
	}
	if count(d.Counts) > 0 {
		return nil, fmt.Errorf("queue %s has %s (%s) and %s", name, units.Count(d.Total(), "record"), states(d.Counts), units.Count(d.Consumers, "consumer"))
	}
	return d.Topics, nil
}

func states(c queue.Counts) string {
	var parts []string
	add := func(n int64, state string) {
		if n > 0 {
			parts = append(parts, fmt.Sprint(n, " ", state))
		}
	}
	add(c.Ready+c.Unscanned, "waiting")
	add(c.InFlight, "in flight")
	add(c.Delayed, "delayed")
	add(c.Blocked, "behind the same key")
	add(c.Dying, "becoming dead letters")
	add(c.Uncommitted, "behind an open transaction")
	return strings.Join(parts, ", ")
}
