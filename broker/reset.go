package broker

import (
	"context"
	"errors"
	"fmt"
	"time"

	"go.uber.org/zap"

	"sluice/broker/internal/control"
	"sluice/replication/metadata"
)

// ErrResetRefused is returned by Reset outside the dev profile.
var ErrResetRefused = control.ErrResetRefused

// Reset empties the cluster without a restart. It deletes all topics (and with them groups,
// transactions and producer state), dynamic configs, ACLs, credentials and quotas, and returns when
// they are gone. Node ids, the cluster id and features stay. Clients stay connected; requests in
// flight fail as they do when a topic is deleted.
//
// Reset requires Config.Dev. The admin port's access rule does not apply: the caller owns the broker.
func (b *Broker) Reset(ctx context.Context) error {
	if !b.config.Dev {
		return ErrResetRefused
	}
	if err := b.serving(); err != nil {
		return fmt.Errorf("reset: %w", err)
	}
	began := time.Now()
	topics := b.controller.Image().TopicCount()
	nodes, active := []*Broker{b}, b
	if c := b.cluster.Load(); c != nil {
		if nodes, active = c.nodes, c.ActiveController(); active == nil {
			return errors.New("reset: no node is the active controller at the moment")
		}
	}
	if _, err := active.controller.Do(ctx, metadata.Reset()); err != nil {
		return fmt.Errorf("reset: %w", err)
	}
	emptied := active.controller.Image().Offset()
	for _, node := range nodes {
		if err := node.awaitMetadata(ctx, emptied); err != nil {
			return fmt.Errorf("reset: node %d: %w", node.NodeID(), err)
		}
		if node.role != nil {
			node.deleted.Clear() // nobody waits for these to be gone
		}
	}
	b.log.Info("reset", zap.Int("topics", topics), zap.Duration("took", time.Since(began)))
	return nil
}

// awaitMetadata returns when this node has acted on the metadata up to an offset, or serves no more.
func (b *Broker) awaitMetadata(ctx context.Context, offset int64) error {
	for b.ready.Load() && b.controller.AppliedOffset() < offset {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(10 * time.Millisecond):
		}
	}
	return nil
}
