package testctl

// The reset that keeps clients. Its invariant: once Clear returns, no reader gets a record that was
// acknowledged before the call, and each running reader gets every later record once.

import (
	"context"
	"errors"
	"fmt"
	"time"

	"go.uber.org/zap"

	"sluice/broker/addon"
	"sluice/broker/assembly"
	"sluice/broker/assembly/host"
	"sluice/broker/testhook/cleared"
	"sluice/protocol/ext/owntopic"
	"sluice/protocol/record"
	"sluice/protocol/topicpartition"
	"sluice/replication/metadata"
	"sluice/replication/replica"
)

// Clear removes the records of the users' topics and queues through the node of a slot, and seeds them
// again. Like Reset, it works whenever the dev profile is selected.
func (c *Controls) Clear(ctx context.Context, s *host.Slot) error {
	if !s.Options().Dev {
		return ErrResetRefused
	}
	if err := c.awaitStart(); err != nil {
		return err
	}
	err := c.host.Exclusively(ctx, func() error { return c.clearLocked(ctx, s) })
	if err != nil {
		return fmt.Errorf("reset: %w", err)
	}
	return nil
}

func (c *Controls) clearLocked(ctx context.Context, s *host.Slot) error {
	// A node in another process would not learn the cleared offsets.
	if err := c.checkWholeCluster(); err != nil {
		return err
	}
	began := time.Now()
	if err := c.undoLocked(ctx); err != nil {
		return err
	}
	own := s.Node()
	if err := own.Serving(); err != nil {
		return err
	}
	// Queues go first, or one could write the dead letter of an old record to an emptied topic.
	for _, n := range c.reachable() {
		if err := addon.PollUntil(ctx, func() error { return n.Shares().FinishAll(ctx) }); err != nil {
			return fmt.Errorf("purge the queues of node %d: %w", n.ID(), err)
		}
	}
	ends, err := c.committedEnds(ctx)
	if err != nil {
		return err
	}
	// The offsets go before the logs, or a fetch in between would get OFFSET_OUT_OF_RANGE.
	c.cleared.Store(ends)
	for _, n := range c.reachable() {
		if err := addon.PollUntil(ctx, func() error { return advanceStarts(n, ends) }); err != nil {
			return fmt.Errorf("node %d: %w", n.ID(), err)
		}
		n.Replicas().SaveLogStartOffsets()
		n.ForgetRefusals()
	}
	if err := c.clearAddons(ctx, own); err != nil {
		return err
	}
	s.Options().Log.Info("reset", zap.Bool("keep_clients", true), zap.Int("partitions", len(ends)), zap.Duration("took", time.Since(began)))
	return nil
}

// newestImage returns the metadata of the node that has applied the most.
func (c *Controls) newestImage() *metadata.Image {
	newest := c.slots[0].Node().Image()
	for _, n := range c.reachable() {
		if image := n.Image(); image.Offset() > newest.Offset() {
			newest = image
		}
	}
	return newest
}

// committedEnds returns the log end offset of each of the users' partitions that has had a record.
func (c *Controls) committedEnds(ctx context.Context) (cleared.Offsets, error) {
	ends := cleared.Offsets{}
	for t := range c.newestImage().Topics() {
		if owntopic.Is(t.Name) {
			continue
		}
		for index := range t.Partitions {
			p := topicpartition.Key{TopicID: t.ID, Index: int32(index)}
			end, err := c.committedEnd(ctx, p)
			if err != nil {
				return nil, fmt.Errorf("partition %s-%d: %w", t.Name, index, err)
			}
			if end > 0 {
				ends[p] = end
			}
		}
	}
	return ends, nil
}

// committedEnd returns a partition's log end offset once the high watermark has reached it. The high
// watermark alone would leave the records that were acknowledged with acks=1, or by an earlier leader.
func (c *Controls) committedEnd(ctx context.Context, p topicpartition.Key) (end int64, _ error) {
	endEpoch := record.NoLeaderEpoch
	err := addon.PollUntil(ctx, func() error {
		t, exists := c.newestImage().TopicByID(p.TopicID)
		if !exists {
			end = 0
			return nil
		}
		leader, epoch, err := c.leaderReplica(p, t.Partitions[p.Index].Leader)
		if err != nil {
			return err
		}
		if epoch != endEpoch { // a new leader's log may be shorter, and never reach the old end
			endEpoch = epoch
			end = leader.LogEndOffset()
		}
		if leader.HighWatermark() < end {
			return errors.New("its last records are not replicated")
		}
		return nil
	})
	return end, err
}

// leaderReplica returns a partition's replica on a node, if that leads it.
func (c *Controls) leaderReplica(p topicpartition.Key, id metadata.BrokerID) (*replica.Replica, record.LeaderEpoch, error) {
	errNoLeader := errors.New("it has no leader")
	s := c.slotOf(int32(id))
	if s == nil || !s.Node().Running() {
		return nil, record.NoLeaderEpoch, errNoLeader
	}
	r, err := s.Node().Replicas().GetByID(p.TopicID, p.Index)
	if err != nil {
		return nil, record.NoLeaderEpoch, err
	}
	leader, epoch := r.Leader()
	if int32(leader) != int32(id) {
		return nil, record.NoLeaderEpoch, errNoLeader
	}
	return r, epoch, nil
}

// advanceStarts empties a node's replicas up to the offsets. Followers are included, because they serve
// consumers too, and would bring the records back if they were elected.
func advanceStarts(n *assembly.Node, ends cleared.Offsets) (failures error) {
	for p, end := range ends {
		r, err := n.Replicas().GetByID(p.TopicID, p.Index)
		if err != nil {
			continue // the node has no such replica
		}
		if err := r.Clear(end); err != nil {
			failures = fmt.Errorf("partition %s-%d: %w", r.Topic(), p.Index, err)
		}
	}
	return failures
}
