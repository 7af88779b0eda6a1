package testctl

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"go.uber.org/zap"

	"sluice/broker/addon"
	"sluice/broker/assembly/host"
	"sluice/broker/testhook/fault"
	"sluice/replication/metadata"
)

// handoverTimeout limits a controlled shutdown by the test controls.
const handoverTimeout = 10 * time.Second

// NodeStatus is what the test controls have done to a node.
type NodeStatus struct {
	ID              int32  `json:"id"`
	Address         string `json:"address"`
	Admin           string `json:"admin"`
	Running         bool   `json:"running"`
	Starting        bool   `json:"starting,omitempty" doc:"Started but not yet running, such as while it waits for a quorum."`
	Isolated        bool   `json:"isolated"`
	FollowerDelayMs int64  `json:"follower_delay_ms"`
}

// Nodes implements broker.Controls.
func (c *Controls) Nodes() []NodeStatus {
	nodes := []NodeStatus{}
	for _, s := range c.slots {
		starting, n := s.Restarting(), s.Node()
		if n == nil || !n.Started() {
			continue
		}
		status := NodeStatus{
			ID: n.ID(), Address: n.Address(), Admin: s.AdminAddress(),
			Running: n.Running(), Isolated: c.links.Isolated(n.ID()),
		}
		status.Starting = starting && !status.Running
		if slow := c.delays[s].current.Load(); slow != nil {
			status.FollowerDelayMs = slow.delay.Milliseconds()
		}
		nodes = append(nodes, status)
	}
	return nodes
}

// StopNode implements broker.Controls.
func (c *Controls) StopNode(ctx context.Context, id int32) error {
	return c.onNode(ctx, id, "stop", func(s *host.Slot) error { return c.pauseLocked(s) })
}

// StartNode implements broker.Controls.
func (c *Controls) StartNode(ctx context.Context, id int32) error {
	return c.onNode(ctx, id, "start", func(s *host.Slot) error { return c.resumeLocked(ctx, s) })
}

// IsolateNode implements broker.Controls.
func (c *Controls) IsolateNode(ctx context.Context, id int32) error {
	return c.onNode(ctx, id, "isolate", func(*host.Slot) error {
		if len(c.slots) == 1 {
			return conflictf("isolation needs several nodes in one process: use --nodes 3")
		}
		c.links.SetIsolated(id, true)
		return nil
	})
}

// SlowFollower implements broker.Controls.
func (c *Controls) SlowFollower(ctx context.Context, id int32, delay time.Duration) error {
	if delay < 0 || delay > fault.MaxDelayMs*time.Millisecond {
		return invalidf("the delay must be from 0 to %d ms", fault.MaxDelayMs)
	}
	return c.onNode(ctx, id, "slow", func(s *host.Slot) error {
		c.delays[s].set(delay)
		return nil
	})
}

// HealNode implements broker.Controls.
func (c *Controls) HealNode(ctx context.Context, id int32) error {
	return c.onNode(ctx, id, "heal", func(s *host.Slot) error {
		c.heal(s)
		return nil
	})
}

// slotOf returns nil if the node is not in this process.
func (c *Controls) slotOf(id int32) *host.Slot {
	for _, s := range c.slots {
		if s.ID() == id {
			return s
		}
	}
	return nil
}

func notHere(id int32) error { return notFoundf("node %d is not in this process", id) }

func (c *Controls) onNode(ctx context.Context, id int32, action string, f func(*host.Slot) error) error {
	return c.exclusively(ctx, func() error {
		s := c.slotOf(id)
		if s == nil {
			return notHere(id)
		}
		c.log.Info("test control", zap.String("action", action), zap.Int32("node", id))
		return f(s)
	})
}

func (c *Controls) heal(slots ...*host.Slot) {
	for _, s := range slots {
		c.links.SetIsolated(s.ID(), false)
		c.delays[s].set(0)
		for _, n := range c.reachable() {
			n.Forgive(s.ID())
		}
	}
}

// pauseLocked stops nodes so that resumeLocked can start them again.
func (c *Controls) pauseLocked(slots ...*host.Slot) error {
	ctx, cancel := context.WithTimeout(context.Background(), handoverTimeout)
	defer cancel()
	handover, err := c.host.StopLocked(ctx, slots...)
	if handover != nil {
		c.log.Warn("controlled shutdown failed; stopped without it", zap.Error(handover))
	}
	return err
}

// resumeLocked starts those of the nodes that are down, and waits for every start that can complete.
func (c *Controls) resumeLocked(ctx context.Context, slots ...*host.Slot) error {
	if err := checkRestartableLocked(slots); err != nil {
		return err
	}
	if err := c.store().Recover(); err != nil {
		return err
	}
	for _, s := range slots {
		if !s.UpLocked() {
			s.RestartLocked()
		}
	}
	for _, s := range c.slots {
		if !slices.Contains(slots, s) && !s.UpLocked() || s.UpLocked() && !c.host.HasQuorumLocked(s) {
			continue
		}
		if err := s.AwaitRestartLocked(ctx); err != nil {
			return fmt.Errorf("start node %d: %w", s.ID(), err)
		}
	}
	return nil
}

func checkRestartableLocked(slots []*host.Slot) error {
	for _, s := range slots {
		if !s.RestartableLocked() {
			return conflictf("node %d has failed or was stopped permanently", s.ID())
		}
	}
	return nil
}

// undoLocked removes the faults, heals and starts the nodes, and waits until they serve clients.
func (c *Controls) undoLocked(ctx context.Context) error {
	c.faults.Clear()
	c.heal(c.slots...)
	slots := slices.DeleteFunc(slices.Clone(c.slots), func(s *host.Slot) bool { return !s.RestartableLocked() })
	if err := c.resumeLocked(ctx, slots...); err != nil || len(slots) < max(2, len(c.slots)) {
		return err
	}
	return addon.PollUntil(ctx, c.checkUnfenced)
}

// checkUnfenced returns nil if all nodes agree that they serve clients, under one controller.
func (c *Controls) checkUnfenced() error {
	active := 0
	for _, n := range c.reachable() {
		if n.Controller().Active() {
			active++
		}
		for _, other := range c.reachable() {
			if seen, ok := other.Image().Broker(metadata.BrokerID(n.ID())); !ok || seen.Fenced || n.Serving() != nil {
				return fmt.Errorf("node %d is fenced", n.ID())
			}
		}
	}
	if active != 1 {
		return errors.New("the quorum is electing a controller")
	}
	return nil
}
