package await

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/client/groups"
	"sluice/client/queue"
)

// Idle waits for a moment at which every group with members is stable and has committed all that they
// subscribe to, no queue with workers has a due job, and no transaction is open. It sees only the groups
// and transactions that the user may describe.
//
// A consumer that crashes looks like one that is closed on purpose. So a group that loses its members
// during the wait does not fail it, but warn is told if that group still has a lag. It is also told if no
// group had members, which is right only in the test of a producer.
func Idle(ctx context.Context, cl *kgo.Client, warn func(error)) error {
	return untilIdle(ctx, newRemote(cl), warn)
}

func untilIdle(ctx context.Context, c cluster, warn func(error)) error {
	topics := map[string][]string{} // of each group that the wait has seen, by ID
	var latest []reader
	saw := func(readers []reader) {
		latest = readers
		for _, r := range readers {
			topics[r.ID] = sortedSet(append(topics[r.ID], r.topics...))
		}
	}
	if err := poll(ctx, func() error { return idle(ctx, c, saw) }); err != nil {
		return err
	}
	if len(topics) == 0 {
		warn(errors.New("no group had members, so the wait has checked no consumer"))
	}
	for _, r := range latest {
		delete(topics, r.ID)
	}
	for _, id := range slices.Sorted(maps.Keys(topics)) {
		g, err := c.group(ctx, id) // it may have committed as it left
		if err != nil {
			continue // the wait has succeeded, and the test may have deleted the group
		}
		gone := reader{Group: g, topics: topics[id]}
		if err := gone.caughtUp(ctx, c, c.logs(ctx, gone.topics)); err != nil {
			warn(fmt.Errorf("the consumers of group %s left or were killed during the wait: %w", id, err))
		}
	}
	return nil
}

// idle takes one look, and passes the active readers to saw.
func idle(ctx context.Context, c cluster, saw func([]reader)) error {
	find := func() ([]reader, error) {
		readers, err := activeReaders(ctx, c)
		saw(readers)
		return readers, err
	}
	return finished(ctx, c, find, func() error { return noOpenTransaction(ctx, c) })
}

// activeReaders fails while a group is rebalancing or a queue has a due job.
func activeReaders(ctx context.Context, c cluster) (readers []reader, _ error) {
	active, err := c.activeGroups(ctx)
	if err != nil {
		return nil, err
	}
	var outstanding []error
	for _, g := range active {
		r := reader{Group: g, topics: subscribed(g)}
		switch {
		case g.State == abandoned:
			continue
		case g.State != stable:
			outstanding = append(outstanding, errUnstable(g))
		case g.Type == groups.Share:
			_, err := queueWithout(ctx, c, g.ID, due)
			r.drained = err == nil
			if !errors.Is(err, queue.ErrNotFound) { // a plain share group has only its lag
				outstanding = append(outstanding, err)
			}
		}
		readers = append(readers, r)
	}
	return readers, summarize(outstanding)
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
