package cluster

// How `drain` and `balance` set and remove the throttle of --throttle.

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"sluice/client/reassign"
	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/replication/balance"
)

// warnOfThrottle names a throttle that this run will leave alone. An interrupted run may have set it, but
// so may an operator.
func (m *mover) warnOfThrottle(ctx context.Context) {
	ctx, cancel := m.c.Bound(ctx)
	defer cancel()
	if m.throttle == 0 && reassign.Throttled(ctx, m.c.Client, m.serving()) {
		fmt.Fprintln(m.stderr, "warning: a replication throttle is set, and stays: `sluice cluster reassign wait` removes it")
	}
}

func (m *mover) serving() (ids []int32) {
	for _, b := range m.cluster.Brokers {
		if b.State == balance.Up {
			ids = append(ids, b.ID)
		}
	}
	return ids
}

// resume applies --throttle to the reassignments that an earlier run may have left, with another rate.
func (m *mover) resume(ctx context.Context) error {
	drained := func(id int32) bool { return slices.Contains(m.policy.Drain, id) }
	var running []balance.Placement
	for _, p := range m.cluster.Partitions {
		if p.Reassigning() && (len(m.policy.Drain) == 0 || slices.ContainsFunc(p.Removing, drained)) {
			running = append(running, balance.Placement{Topic: p.ID.Topic, Partition: p.ID.Partition, Replicas: p.Replicas})
		}
	}
	if m.throttle == 0 || len(running) == 0 {
		return nil
	}
	ctx, cancel := m.c.Bound(ctx)
	defer cancel()
	return reassign.Throttle(ctx, m.c.Client, running, m.throttle)
}

func (m *mover) throttleMoves(ctx context.Context, moves []balance.Move) error {
	if m.throttle == 0 {
		return nil
	}
	var copies []balance.Placement
	var transfers []reassign.Move
	for _, move := range moves {
		if move.Transfer != nil {
			transfers = append(transfers, reassign.Move{Broker: move.Transfer.Broker})
		} else if len(move.Added()) > 0 {
			copies = append(copies, move.Placement)
		}
	}
	if len(copies) > 0 {
		if err := reassign.Throttle(ctx, m.c.Client, copies, m.throttle); err != nil {
			return err
		}
	}
	return reassign.ThrottleMoves(ctx, m.c.Client, transfers, m.throttle)
}

// unthrottle removes the throttle of --throttle, unless other moves may depend on it.
func (m *mover) unthrottle(ctx context.Context) error {
	if m.throttle == 0 {
		return nil
	}
	if len(m.cluster.Copying()) > 0 {
		fmt.Fprintln(m.stderr, "the throttle remains for other reassignments: `sluice cluster reassign wait` removes it")
		return nil
	}
	ctx, cancel := m.c.Bound(ctx)
	defer cancel()
	var withDisks []int32
	for _, b := range m.cluster.Brokers {
		if len(b.Disks) > 1 && len(m.policy.Drain) == 0 { // a drain moves nothing between disks
			withDisks = append(withDisks, b.ID)
		}
	}
	return errors.Join(removeThrottle(ctx, m.c), connect.Failure(m.c, reassign.RemoveMoveThrottle(ctx, m.c.Client, withDisks)))
}
