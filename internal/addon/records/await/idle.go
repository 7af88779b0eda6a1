package await

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/internal/addon/queue"
	"sluice/internal/client/groups"
)

// Idle waits for a moment at which every group with members is stable and has committed all that they
// subscribe to, no queue with workers has a due job, and no transaction is open. It sees only the groups
// and transactions that the user may describe.
func Idle(ctx context.Context, cl *kgo.Client) error {
	c := newRemote(cl)
	seen := stalls{}
	return poll(ctx, func() error { return idle(ctx, c, seen) })
}

func idle(ctx context.Context, c cluster, seen stalls) error {
	find := func() ([]reader, error) { return activeReaders(ctx, c, seen) }
	return finished(ctx, c, find, func() error { return noOpenTransaction(ctx, c) })
}

// activeReaders fails while a group is rebalancing or a queue has a due job.
func activeReaders(ctx context.Context, c cluster, seen stalls) (readers []reader, _ error) {
	active, err := c.activeGroups(ctx)
	if err != nil {
		return nil, err
	}
	var outstanding []error
	for _, g := range active {
		r := reader{Group: g, topics: subscribed(g)}
		switch {
		case g.State == abandoned:
			delete(seen, g.ID)
			continue
		case g.State != stable:
			outstanding = append(outstanding, errUnstable(g))
		case g.Type == groups.Share:
			_, err := queueWithout(ctx, c, g.ID, due)
			r.drained = err == nil
			if !errors.Is(err, queue.ErrNotFound) { // a plain share group has only its lag
				outstanding = append(outstanding, err)
			}
		default:
			r.stalls = seen
		}
		readers = append(readers, r)
	}
	restarting, err := seen.restarting(ctx, c, active)
	return append(readers, restarting...), summarize(append(outstanding, err))
}

// due leaves out the blocked jobs too: each is behind a job that either is delayed or counts itself.
func due(c queue.Counts) int64 { return c.Total() - c.Delayed - c.Blocked }

func noOpenTransaction(ctx context.Context, c cluster) error {
	listed, err := c.transactions(ctx)
	if err != nil {
		return err
	}
	var open []error
	for _, t := range listed {
		if t.State.Open() {
			open = append(open, fmt.Errorf("transaction %s is open", t.ID))
		}
	}
	return summarize(open)
}
