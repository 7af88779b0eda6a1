package broker

import (
	"context"
	"errors"
	"fmt"
	"time"

	"go.uber.org/zap"

	"sluice/replication/metadata"
)

// ErrResetRefused is returned by Reset outside the dev profile.
var ErrResetRefused = errors.New("reset is for the dev profile, and this broker runs with Kafka's defaults; delete topics by name")

// Reset empties the cluster without a restart. It deletes all topics (and with them groups,
// transactions and producer state), dynamic configs, ACLs, credentials and quotas, and returns when
// they are gone. Node ids, the cluster id and features stay. Clients stay connected; requests in
// flight fail as they do when a topic is deleted. Reset also removes injected faults, and heals and
// starts the nodes that Controls has isolated, slowed or stopped.
//
// Reset requires Config.Dev. The admin port's access rule does not apply: the caller owns the broker.
func (b *Broker) Reset(ctx context.Context) error {
	if !b.config.Dev {
		return ErrResetRefused
	}
	if b.controls.usable() != nil {
		return b.reset(ctx)
	}
	return b.controls.exclusively(ctx, func() error {
		if err := b.controls.undo(ctx); err != nil {
			return fmt.Errorf("reset: %w", err)
		}
		return b.live().reset(ctx)
	})
}

func (b *Broker) reset(ctx context.Context) error {
	if err := b.serving(); err != nil {
		return fmt.Errorf("reset: %w", err)
	}
	began := time.Now()
	topics := b.controller.Image().TopicCount()
	nodes, active := b.localNodes(), b
	for _, node := range nodes {
		if node.controller.Active() {
			active = node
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
			node.deleted.Clear() // so that clients can recreate them immediately
		}
	}
	b.log.Info("reset", zap.Int("topics", topics), zap.Duration("took", time.Since(began)))
	return nil
}

// awaitMetadata returns when this node has applied the metadata up to offset, or has stopped.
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
