package testctl

import (
	"context"
	"errors"
	"fmt"
	"time"

	"go.uber.org/zap"

	"sluice/broker/assembly/host"
	"sluice/protocol/ext/owntopic"
	"sluice/replication/metadata"
)

// ErrResetRefused is returned by Reset outside the dev profile.
var ErrResetRefused = errors.New("reset is for the dev profile, and this broker runs with Kafka's defaults; delete topics by name")

// PreviewReset returns the users' topics that Reset would delete now, or why it would refuse.
func (c *Controls) PreviewReset(s *host.Slot) ([]string, error) {
	if !s.Options().Dev {
		return nil, ErrResetRefused
	}
	n, err := s.ServingNode()
	if err != nil {
		return nil, err
	}
	topics := []string{}
	for t := range n.Image().Topics() {
		if !owntopic.Is(t.Name) {
			topics = append(topics, t.Name)
		}
	}
	return topics, nil
}

// Reset empties the cluster through the node of a slot, and applies the set-up file again. Unlike the
// other controls, it works whenever the dev profile is selected.
func (c *Controls) Reset(ctx context.Context, s *host.Slot) error {
	if !s.Options().Dev {
		return ErrResetRefused
	}
	var err error
	if c.usable() != nil {
		err = c.empty(ctx, s)
	} else {
		err = c.host.Exclusively(ctx, func() error {
			if err := c.undoLocked(ctx); err != nil { // first: a stopped node would keep its topics
				return err
			}
			return c.empty(ctx, s)
		})
	}
	if err != nil {
		return fmt.Errorf("reset: %w", err)
	}
	return nil
}

func (c *Controls) empty(ctx context.Context, s *host.Slot) error {
	own := s.Node()
	if err := own.Serving(); err != nil {
		return err
	}
	began := time.Now()
	topics := own.Image().TopicCount()
	nodes, active := c.host.Nodes(), own
	for _, n := range nodes {
		if n.Controller().Active() {
			active = n
		}
	}
	if _, err := active.Controller().Do(ctx, metadata.Reset()); err != nil {
		return err
	}
	c.cleared.Store(nil)
	emptied := active.Image().Offset()
	for _, n := range nodes {
		if err := n.AwaitMetadata(ctx, emptied); err != nil {
			return fmt.Errorf("node %d: %w", n.ID(), err)
		}
		n.ForgetDeletedTopics()
		n.ForgetRefusals()
	}
	if err := c.resetAddons(ctx, own); err != nil {
		return err
	}
	s.Options().Log.Info("reset", zap.Int("topics", topics), zap.Duration("took", time.Since(began)))
	return nil
}
