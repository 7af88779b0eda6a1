package brokertest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"sluice/broker/assembly"
	"sluice/broker/coordinator"
	"sluice/internal/retry"
	"sluice/protocol/ext/owntopic"
	"sluice/replication/metadata"
	"sluice/replication/partition"
)

// Converge waits until a change has reached the whole cluster, in virtual or real time. Of the nodes
// that run and are not isolated, one is then the active controller, each has applied all metadata and
// is unfenced, each partition that can have a leader has one that knows its high watermark, and each
// coordinator has loaded its partitions. It waits for no ISR to grow, and for no client or background service.
//
// Call it after a change of the metadata, before a request that may go to any broker. The methods that
// start nodes or create topics, partitions, configs or ACLs do.
func (c *Cluster) Converge() {
	c.Helper()
	c.Must(c.converge(c.Context()))
}

func (c *Cluster) converge(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	// The first pause is short, because a test in virtual time may count its own milliseconds.
	policy := retry.Policy{First: time.Millisecond, Max: 100 * time.Millisecond, Random: noJitter}
	if err := policy.Do(ctx, nil, func() error { return converged(ctx, c.connected()) }); err != nil {
		return fmt.Errorf("the cluster does not converge: %w", err)
	}
	c.avoidStoppedNodes()
	c.Quiesce()
	return nil
}

// converged returns the first thing that the nodes still have to do, or nil.
func converged(ctx context.Context, nodes []*assembly.Node) error {
	active := slices.IndexFunc(nodes, func(n *assembly.Node) bool { return n.Controller().Active() })
	if active < 0 {
		return errors.New("no controller is active")
	}
	image := nodes[active].Image()
	brokers := map[metadata.BrokerID]*assembly.Node{}
	for _, n := range nodes {
		if applied := n.Controller().AppliedOffset(); applied < image.Offset() {
			return fmt.Errorf("node %d has applied the metadata up to %d of %d", n.ID(), applied, image.Offset())
		}
		if !n.IsBroker() {
			continue
		}
		id := metadata.BrokerID(n.ID())
		if !slices.Contains(image.ActiveBrokers(), id) {
			return fmt.Errorf("broker %d is fenced", id)
		}
		brokers[id] = n
	}
	for t := range image.Topics() {
		for i := range t.Partitions {
			if err := served(ctx, brokers, t, int32(i)); err != nil {
				return fmt.Errorf("%s-%d: %w", t.Name, i, err)
			}
		}
	}
	return nil
}

func served(ctx context.Context, brokers map[metadata.BrokerID]*assembly.Node, t *metadata.Topic, index int32) error {
	p := &t.Partitions[index]
	if !slices.ContainsFunc(p.ISR, func(id metadata.BrokerID) bool { return brokers[id] != nil }) {
		return nil // the test has taken away every replica that could lead
	}
	n := brokers[p.Leader]
	if n == nil {
		return errors.New("it has no leader that runs")
	}
	r, err := n.Replicas().Get(t.Name, index)
	if err != nil {
		return nil //nolint:nilerr // the broker has applied the metadata, so the test keeps it from opening the log
	}
	if leader, epoch := r.Leader(); int32(leader) != n.ID() || epoch != p.LeaderEpoch {
		return fmt.Errorf("broker %d does not lead it yet", n.ID())
	}
	// Below the minimum ISR the high watermark stays where it is.
	latest := partition.OffsetQuery{TimestampMs: -1, LeaderEpoch: p.LeaderEpoch, Isolation: partition.ReadUncommitted}
	if _, err := r.ListOffset(latest); errors.As(err, new(*partition.OffsetNotAvailable)) && !r.UnderMinimum() {
		return err
	}
	switch t.Name {
	case owntopic.Offsets:
		return loaded(ctx, n.Groups().Runtime, index)
	case owntopic.Transactions:
		return loaded(ctx, n.Transactions().Runtime, index)
	case owntopic.ShareState:
		return loaded(ctx, n.ShareStates().Runtime, index)
	}
	return nil
}

func loaded[M coordinator.Machine](ctx context.Context, runtime *coordinator.Runtime[M], index int32) error {
	isActive := false
	if err := runtime.Look(ctx, index, func(M) { isActive = true }); err != nil {
		return err
	}
	if !isActive {
		return errors.New("its coordinator has not loaded it")
	}
	return nil
}
