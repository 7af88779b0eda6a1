package broker

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"go.uber.org/zap"

	"sluice/broker/internal/testctl/fault"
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

// Nodes returns the nodes in this process, in order of ID.
func (c *Controls) Nodes() []NodeStatus {
	nodes := []NodeStatus{}
	for _, s := range c.slots {
		starting, b := s.starting.Load(), s.current.Load()
		if b == nil {
			continue
		}
		status := NodeStatus{
			ID: b.NodeID(), Address: b.Address(), Admin: b.AdminAddress(),
			Running: b.ready.Load(), Isolated: c.links.Isolated(b.NodeID()),
		}
		status.Starting = starting && !status.Running
		if slow := s.followerDelay.Load(); slow != nil {
			status.FollowerDelayMs = slow.delay.Milliseconds()
		}
		nodes = append(nodes, status)
	}
	return nodes
}

// StopNode shuts a node down cleanly. The node keeps its data, even in memory, and its admin port.
func (c *Controls) StopNode(ctx context.Context, id int32) error {
	return c.onNode(ctx, id, "stop", func(s *slot) error { return c.pause(s) })
}

// StartNode restarts a stopped node on its previous ports and waits until it serves clients. If the
// node cannot reach a quorum yet, StartNode returns and the start continues in the background.
func (c *Controls) StartNode(ctx context.Context, id int32) error {
	return c.onNode(ctx, id, "start", func(s *slot) error { return c.resume(ctx, s) })
}

// IsolateNode cuts a node off from the other nodes. Clients can still reach it.
func (c *Controls) IsolateNode(ctx context.Context, id int32) error {
	return c.onNode(ctx, id, "isolate", func(*slot) error {
		if len(c.slots) == 1 {
			return conflictf("isolation needs several nodes in one process: use --nodes 3")
		}
		c.links.SetIsolated(id, true)
		return nil
	})
}

// SlowFollower delays each of a node's fetches from partition leaders. A delay of 0 ends that.
func (c *Controls) SlowFollower(ctx context.Context, id int32, delay time.Duration) error {
	if delay < 0 || delay > fault.MaxDelayMs*time.Millisecond {
		return invalidf("the delay must be from 0 to %d ms", fault.MaxDelayMs)
	}
	return c.onNode(ctx, id, "slow", func(s *slot) error {
		s.setFollowerDelay(delay)
		return nil
	})
}

// HealNode undoes IsolateNode and SlowFollower. It does not wait for the node to catch up.
func (c *Controls) HealNode(ctx context.Context, id int32) error {
	return c.onNode(ctx, id, "heal", func(s *slot) error {
		c.heal(s)
		return nil
	})
}

func (c *Controls) slotOf(id int32) (*slot, error) {
	for _, s := range c.slots {
		if s.handle.NodeID() == id {
			return s, nil
		}
	}
	return nil, notFoundf("node %d is not in this process", id)
}

func (c *Controls) onNode(ctx context.Context, id int32, action string, f func(*slot) error) error {
	return c.exclusively(ctx, func() error {
		s, err := c.slotOf(id)
		if err != nil {
			return err
		}
		c.log.Info("test control", zap.String("action", action), zap.Int32("node", id))
		return f(s)
	})
}

func (c *Controls) heal(slots ...*slot) {
	for _, s := range slots {
		c.links.SetIsolated(s.handle.NodeID(), false)
		s.setFollowerDelay(0)
	}
}

// hasQuorum reports whether the controls have left a node connected to a majority.
func (c *Controls) hasQuorum(of *slot) bool {
	connected := 0
	for _, s := range c.slots {
		switch {
		case s.current.Load() != nil && s.up() && !c.links.Isolated(s.handle.NodeID()):
			connected++
		case s == of:
			return false
		}
	}
	return connected > len(c.slots)/2
}

// stop shuts down the brokers one at a time while the quorum still runs, then closes the nodes.
func (c *Controls) stop(ctx context.Context, slots ...*slot) (handover, closing error) {
	var nodes []*Broker
	hasQuorum := map[*slot]bool{}
	for _, s := range slots {
		if b := s.cancelRestart(); b != nil {
			hasQuorum[s] = c.hasQuorum(s)
			nodes = append(nodes, b)
		}
	}
	for _, b := range nodes {
		handover = errors.Join(handover, b.stopServing(ctx, hasQuorum[b.slot]))
	}
	failures := make([]error, len(nodes))
	var all sync.WaitGroup
	for i, b := range nodes {
		all.Go(func() { failures[i] = b.finishStop(handover) })
	}
	all.Wait()
	return handover, errors.Join(failures...)
}

// retire stops nodes for good.
func (c *Controls) retire(ctx context.Context, slots ...*slot) error {
	for _, s := range slots {
		if s.adminAPI != nil {
			s.adminAPI.Close() // a request may hold the turn
		}
	}
	c.turn <- struct{}{}
	defer func() { <-c.turn }()
	err := errors.Join(c.stop(ctx, slots...))
	for _, s := range slots {
		err = errors.Join(err, s.retire())
	}
	return err
}

// pause stops nodes so that resume can start them again.
func (c *Controls) pause(slots ...*slot) error {
	ctx, cancel := context.WithTimeout(context.Background(), handoverTimeout)
	defer cancel()
	handover, err := c.stop(ctx, slots...)
	if handover != nil {
		c.log.Warn("controlled shutdown failed; stopped without it", zap.Error(handover))
	}
	return err
}

// resume starts those of the nodes that are down, and waits for every start that can complete.
func (c *Controls) resume(ctx context.Context, slots ...*slot) error {
	if err := checkRestartable(slots); err != nil {
		return err
	}
	if err := c.store().Recover(); err != nil {
		return err
	}
	for _, s := range slots {
		if !s.up() {
			s.restart()
		}
	}
	for _, s := range c.slots {
		if !slices.Contains(slots, s) && !s.up() || s.up() && !c.hasQuorum(s) {
			continue
		}
		if err := s.awaitRestart(ctx); err != nil {
			return fmt.Errorf("start node %d: %w", s.handle.NodeID(), err)
		}
	}
	return nil
}

func checkRestartable(slots []*slot) error {
	for _, s := range slots {
		if s.retired || s.handle.Err() != nil {
			return conflictf("node %d has failed or was stopped permanently", s.handle.NodeID())
		}
	}
	return nil
}

// undo removes the faults, heals and starts the nodes, and waits until they serve clients.
func (c *Controls) undo(ctx context.Context) error {
	c.faults.Clear()
	c.heal(c.slots...)
	slots := slices.DeleteFunc(slices.Clone(c.slots), func(s *slot) bool { return checkRestartable([]*slot{s}) != nil })
	if err := c.resume(ctx, slots...); err != nil || len(slots) < max(2, len(c.slots)) {
		return err
	}
	return pollUntil(ctx, c.checkUnfenced)
}

// checkUnfenced returns nil if all nodes agree that they serve clients, under one controller.
func (c *Controls) checkUnfenced() error {
	active := 0
	for _, b := range c.reachable() {
		if b.controller.Active() {
			active++
		}
		for _, other := range c.reachable() {
			if seen, ok := other.controller.Image().Broker(b.nodeID()); !ok || seen.Fenced || b.serving() != nil {
				return fmt.Errorf("node %d is fenced", b.NodeID())
			}
		}
	}
	if active != 1 {
		return errors.New("the quorum is electing a controller")
	}
	return nil
}
