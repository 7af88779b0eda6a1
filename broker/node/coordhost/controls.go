package coordhost

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/broker/coordinator"
	"sluice/broker/coordinator/group"
	"sluice/broker/coordinator/machine"
	"sluice/broker/coordinator/txn"
)

// ForceRebalance starts a rebalance of a group that this node coordinates.
func (g *Groups) ForceRebalance(ctx context.Context, id string) error {
	t, ok := g.leadership.Image().Topic(group.Topic)
	if !ok {
		return kerr.GroupIDNotFound
	}
	return run(ctx, g.Runtime, []int32{group.Partition(id, int32(len(t.Partitions)))},
		func(m *group.Machine, nowMs int64) (machine.Effects, error) { return m.ForceRebalance(nowMs, id) })
}

// ExpireOffsets removes the expired offsets without waiting for the periodic check.
func (g *Groups) ExpireOffsets(ctx context.Context) error {
	err := run(ctx, g.Runtime, g.Partitions(),
		func(m *group.Machine, nowMs int64) (machine.Effects, error) { return m.ExpireOffsets(nowMs), nil })
	if err != nil {
		return err
	}
	return g.expireIdle(ctx)
}

// CheckTimeouts aborts the transactions that have timed out, and returns an error until that is complete.
func (t *Transactions) CheckTimeouts(ctx context.Context) error {
	return run(ctx, t.Runtime, t.Partitions(), func(m *txn.Machine, nowMs int64) (machine.Effects, error) {
		if !m.AbortOverdue(nowMs) {
			return machine.Effects{}, errors.New("a transaction that timed out is still being aborted")
		}
		return machine.Effects{}, nil
	})
}

// run submits op to the partitions and waits until its records are committed.
func run[M coordinator.Machine](ctx context.Context, rt *coordinator.Runtime[M], partitions []int32,
	op func(M, int64) (machine.Effects, error),
) error {
	done := make(chan error, len(partitions))
	for _, partition := range partitions {
		rt.Submit(partition, op, func(err error) { done <- err })
	}
	for range partitions {
		select {
		case err := <-done:
			if err != nil {
				return err
			}
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}
