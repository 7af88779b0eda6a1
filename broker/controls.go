package broker

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"sluice/broker/internal/node/kraft"
	"sluice/broker/internal/testctl/fault"
	"sluice/broker/internal/testctl/links"
	"sluice/broker/internal/testctl/trace"
	"sluice/broker/internal/web"
	"sluice/internal/clock"
)

// ErrControlsDisabled is returned by the methods of Controls unless they are enabled.
var ErrControlsDisabled = errors.New("test controls are off: use the dev profile, or set sluice.controls.enable=true")

// Controls lets a test inject faults, stop and isolate nodes, advance the clock, save and restore
// snapshots, and trace requests (docs/TESTING.md). It covers all of a cluster's nodes in this
// process, and is safe for concurrent use. The admin port's access rule does not apply: the caller
// owns the broker.
type Controls struct {
	slots  []*slot // in order of node ID
	log    *zap.Logger
	faults fault.Set
	trace  trace.Hub
	links  *links.Network
	clock  atomic.Pointer[clock.Adjustable] // replaced by a restore
	aging  sync.RWMutex                     // held while the logs and the clock advance

	// nextProducerID survives a restore, so that a new producer never shares the ID of an old one.
	nextProducerID atomic.Int64

	// turn is held while nodes start or stop, and by operations that need them not to. It is a
	// channel so that waiters can cancel.
	turn chan struct{}
}

func newControls(config Config, nodes int) *Controls {
	c := &Controls{log: config.Log, links: links.New(), turn: make(chan struct{}, 1)}
	c.clock.Store(clock.NewAdjustableFrom(config.clock))
	for range nodes {
		s := &slot{controls: c, instanceID: rand.Text(), chosenPorts: map[string][]string{}}
		s.failure.happened = make(chan struct{})
		c.slots = append(c.slots, s)
	}
	return c
}

// Controls returns the test controls. The nodes of a Cluster share them.
func (b *Broker) Controls() *Controls { return b.controls }

// Controls returns the test controls.
func (c *Cluster) Controls() *Controls { return c.controls }

func (b *Broker) controlsEnabled() error {
	if !b.static.ControlsEnabled(b.config.Dev) {
		return ErrControlsDisabled
	}
	return nil
}

// usable returns nil if the controls are enabled and every node has started once.
func (c *Controls) usable() error {
	for _, s := range c.slots {
		if s.current.Load() == nil {
			return errors.New("the broker is starting")
		}
	}
	return c.slots[0].handle.controlsEnabled()
}

// exclusively runs f while it holds the turn.
func (c *Controls) exclusively(ctx context.Context, f func() error) error {
	if err := c.usable(); err != nil {
		return err
	}
	select {
	case c.turn <- struct{}{}:
		defer func() { <-c.turn }()
		return f()
	case <-ctx.Done():
		return ctx.Err()
	}
}

// onWholeCluster is exclusively for an operation that must reach every node of the cluster.
func (c *Controls) onWholeCluster(ctx context.Context, f func() error) error {
	return c.exclusively(ctx, func() error {
		b := c.slots[0].current.Load()
		brokers := 0
		for range b.controller.Image().Brokers() {
			brokers++
		}
		if b.role == nil || brokers > len(c.slots) || b.config.nodes == 0 && kraft.HasPeers(b.static) {
			return conflictf("this control needs all nodes in one process: run a single node, or use --nodes")
		}
		return f()
	})
}

// reachable returns the nodes that are running and not isolated.
func (c *Controls) reachable() (nodes []*Broker) {
	for _, s := range c.slots {
		if b := s.current.Load(); b != nil && b.ready.Load() && !c.links.Isolated(b.NodeID()) {
			nodes = append(nodes, b)
		}
	}
	return nodes
}

// pollUntil retries check until it returns nil or ctx ends.
func pollUntil(ctx context.Context, check func() error) error {
	for pause := time.Millisecond; ; pause = min(2*pause, 20*time.Millisecond) {
		err := check()
		if err == nil {
			return nil
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("%w: %w", err, ctx.Err())
		case <-time.After(pause):
		}
	}
}

func invalidf(format string, args ...any) error {
	return web.Errorf(http.StatusBadRequest, format, args...)
}

func notFoundf(format string, args ...any) error {
	return web.Errorf(http.StatusNotFound, format, args...)
}

func conflictf(format string, args ...any) error {
	return web.Errorf(http.StatusConflict, format, args...)
}
