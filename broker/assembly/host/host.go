// Package host runs the nodes of one process: it starts them, stops them, and restarts them for the
// test controls. Each node lives in a Slot, which keeps its ports, its file system and its admin
// port from one run to the next.
//
// Stopping and restarting must not interleave, and can take as long as an election. They are
// therefore serialized by the turn, a lock that a waiter can abandon. Methods with the suffix Locked
// need it, and Exclusively provides it. Everything else is safe for concurrent use.
package host

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"

	"sluice/broker/assembly"
	"sluice/broker/node"
)

// Host is the nodes of one cluster that run in this process.
type Host struct {
	slots []*Slot // in order of node ID; immutable
	turn  chan struct{}
	// startEnded is closed by Start, once every node has started or failed to.
	startEnded chan struct{}

	// Instruments are set before Start.
	Instruments Instruments
}

// Instruments are the test controls' view of, and hold on, the nodes.
type Instruments interface {
	// Adapt changes the options of each run of a slot's node.
	Adapt(s *Slot, o *assembly.Options)
	// Isolated reports whether a node is cut off from the others.
	Isolated(id int32) bool
}

// New returns a host whose nodes have not started.
func New(specs []Spec) *Host {
	h := &Host{turn: make(chan struct{}, 1), startEnded: make(chan struct{})}
	for _, spec := range specs {
		h.slots = append(h.slots, newSlot(h, spec))
	}
	return h
}

// Slots returns the slots in order of node ID.
func (h *Host) Slots() []*Slot { return slices.Clone(h.slots) }

// Nodes returns the latest run of each node that has started, stopped ones included.
func (h *Host) Nodes() (nodes []*assembly.Node) {
	for _, s := range h.slots {
		if n := s.started.Load(); n != nil {
			nodes = append(nodes, n)
		}
	}
	return nodes
}

// neighbours implements node.Options.Neighbours.
func (h *Host) neighbours() (nodes []*node.Node) {
	for _, n := range h.Nodes() {
		nodes = append(nodes, n.Node)
	}
	return nodes
}

// AwaitStart waits until Start is over or ctx ends, and reports whether every node has started once.
func (h *Host) AwaitStart(ctx context.Context) bool {
	select {
	case <-h.startEnded:
	case <-ctx.Done():
	}
	return len(h.Nodes()) == len(h.slots)
}

// Start runs the nodes concurrently, because none is ready before a majority runs. If one fails, it
// stops the others and returns that node's error.
func (h *Host) Start(ctx context.Context) error {
	starting, cancel := context.WithCancel(ctx)
	defer cancel()
	failures := make([]error, len(h.slots))
	var all sync.WaitGroup
	for i, s := range h.slots {
		all.Go(func() {
			failures[i] = s.start(starting)
			if failures[i] != nil {
				cancel()
			}
		})
	}
	all.Wait()
	close(h.startEnded)
	if err := errors.Join(failures...); err != nil {
		_ = h.Retire(starting, h.slots...) // aborts at once; the start error is the one to report
		return cmp.Or(firstCause(failures), err)
	}
	return nil
}

// firstCause returns the error that cancelled the other nodes.
func firstCause(failures []error) error {
	for _, err := range failures {
		if err != nil && !errors.Is(err, context.Canceled) {
			return err
		}
	}
	return nil
}

// Exclusively runs f while it holds the turn.
func (h *Host) Exclusively(ctx context.Context, f func() error) error {
	select {
	case h.turn <- struct{}{}:
		defer func() { <-h.turn }()
		return f()
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Retire stops nodes for good, and closes their admin ports.
func (h *Host) Retire(ctx context.Context, slots ...*Slot) error {
	for _, s := range slots {
		s.admin.Interrupt() // first, because a request may hold the turn
	}
	return h.Exclusively(context.WithoutCancel(ctx), func() error {
		err := errors.Join(h.StopLocked(ctx, slots...))
		for _, s := range slots {
			err = errors.Join(err, s.retireLocked())
		}
		return err
	})
}

// StopLocked shuts down the brokers one at a time while the quorum still runs, then closes the nodes.
func (h *Host) StopLocked(ctx context.Context, slots ...*Slot) (handover, closing error) {
	// Decide first who has a quorum: a node that has stopped serving still takes part in it.
	var nodes []*assembly.Node
	hasQuorum := map[*assembly.Node]bool{}
	for _, s := range slots {
		s.cancelRestartLocked()
		if n := s.started.Load(); n != nil {
			hasQuorum[n] = h.HasQuorumLocked(s)
			nodes = append(nodes, n)
		}
	}
	for _, n := range nodes {
		handover = errors.Join(handover, n.StopServing(ctx, hasQuorum[n]))
	}
	failures := make([]error, len(nodes))
	var all sync.WaitGroup
	for i, n := range nodes {
		all.Go(func() { failures[i] = n.Close(handover) })
	}
	all.Wait()
	return handover, errors.Join(failures...)
}

// HasQuorumLocked reports whether a node is up and connected to a majority of this process's nodes.
func (h *Host) HasQuorumLocked(of *Slot) bool {
	connected := 0
	for _, s := range h.slots {
		switch {
		case s.UpLocked() && !h.Instruments.Isolated(s.ID()):
			connected++
		case s == of:
			return false
		}
	}
	return connected > len(h.slots)/2
}
