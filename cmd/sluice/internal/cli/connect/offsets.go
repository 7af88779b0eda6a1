package connect

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/cmd/sluice/internal/cli/exit"
)

// electionBackoff is the delay between offset lookups while a partition has no leader.
const electionBackoff = 250 * time.Millisecond

type offsetLister func(ctx context.Context, topics ...string) (kadm.ListedOffsets, error)

// listOffsets calls list, and retries while a leader election is in progress.
func (c *Client) listOffsets(ctx context.Context, list offsetLister, topics []string) (kadm.ListedOffsets, error) {
	ctx, cancel := c.Bound(ctx)
	defer cancel()
	for {
		offsets, err := list(ctx, topics...)
		cause := electionError(offsets, err)
		switch {
		case cause == nil && err != nil:
			return nil, c.Explain(err)
		case cause == nil:
			return offsets, nil
		}
		select {
		case <-time.After(electionBackoff):
		case <-ctx.Done():
			return nil, exit.With(exit.Unreachable,
				fmt.Errorf("a partition has no leader (%w); `sluice topic describe` shows which, and --timeout waits longer", cause))
		}
	}
}

// electionError returns an error of the lookup that a leader election explains, or nil.
func electionError(offsets kadm.ListedOffsets, err error) error {
	errs := []error{err}
	if shards, ok := errors.AsType[*kadm.ShardErrors](err); ok {
		for _, shard := range shards.Errs {
			errs = append(errs, shard.Err)
		}
	}
	offsets.Each(func(o kadm.ListedOffset) { errs = append(errs, o.Err) })
	all := errors.Join(errs...)
	for _, code := range []error{kerr.LeaderNotAvailable, kerr.NotLeaderForPartition, kerr.OffsetNotAvailable} {
		if errors.Is(all, code) {
			return code
		}
	}
	return nil
}
