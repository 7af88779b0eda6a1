// Package testctl implements the test controls: faults, node restarts and isolation, the clock,
// snapshots, the request trace and reset (docs/guides/test-controls.md).
//
// It is safe for concurrent use. An operation that needs the nodes to stay as they are holds the
// host's turn, which its functions with the suffix Locked require.
package testctl

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"sluice/broker/assembly"
	"sluice/broker/assembly/host"
	"sluice/broker/testhook/cleared"
	"sluice/broker/testhook/fault"
	"sluice/broker/testhook/fetching"
	"sluice/broker/testhook/links"
	"sluice/broker/testhook/trace"
	"sluice/broker/web"
	"sluice/internal/clock"
)

// ErrDisabled is returned by the methods of Controls unless they are enabled.
var ErrDisabled = errors.New("test controls are off: use the dev profile, or set sluice.controls.enable=true")

var errStarting = errors.New("the broker is starting")

// Controls acts on the nodes of one host. Its exported methods are documented on broker.Controls.
type Controls struct {
	host   *host.Host
	slots  []*host.Slot // the host's
	log    *zap.Logger
	faults fault.Set
	trace  trace.Hub
	links  *links.Network
	delays map[*host.Slot]*followerDelay    // one for each slot; the map is immutable
	clock  atomic.Pointer[clock.Adjustable] // replaced by a restore, while all nodes are stopped
	aging  sync.RWMutex                     // held while the logs and the clock advance

	// cleared is set by Clear and emptied by Reset. clearedAtSnapshot has its offsets as of each snapshot
	// that this process has saved; the host's turn guards it.
	cleared           cleared.Set
	clearedAtSnapshot map[string]cleared.Offsets

	fetching fetching.Set // stays empty unless the controls are enabled

	// nextProducerID survives a restore, so that a new producer never shares the ID of an old one.
	nextProducerID atomic.Int64
}

// Attach instruments a host that has not started. It completes a snapshot restore that a crash has
// interrupted, because no node may open a half restored directory.
func Attach(h *host.Host, log *zap.Logger) (*Controls, error) {
	c := &Controls{host: h, slots: h.Slots(), log: log, links: links.New(links.ByPort), delays: map[*host.Slot]*followerDelay{}}
	c.clearedAtSnapshot = map[string]cleared.Offsets{}
	for _, s := range c.slots {
		c.delays[s] = &followerDelay{}
	}
	c.clock.Store(clock.NewAdjustableFrom(c.options().Clock))
	h.Instruments = instruments{c}
	return c, c.store().Recover()
}

// options returns the first node's options, for the settings that all nodes share.
func (c *Controls) options() *assembly.Options { return c.slots[0].Options() }

// Enabled returns nil, or ErrDisabled if the configuration has the controls off.
func (c *Controls) Enabled() error {
	if o := c.options(); !o.Static.ControlsEnabled(o.Dev) {
		return ErrDisabled
	}
	return nil
}

// usable returns nil if the controls are enabled and every node has started once.
func (c *Controls) usable() error {
	if err := c.Enabled(); err != nil {
		return err
	}
	return c.awaitStart()
}

// startPatience bounds awaitStart, because a start can take any time to recover logs or find a quorum.
const startPatience = 15 * time.Second

// awaitStart holds a control back until every node has started. A node serves clients and logs
// "ready" a little earlier, so a test's first control can arrive in between.
func (c *Controls) awaitStart() error {
	ctx, cancel := context.WithTimeout(context.Background(), startPatience)
	defer cancel()
	if !c.host.AwaitStart(ctx) {
		return errStarting
	}
	return nil
}

// exclusively runs f while it holds the host's turn, if the controls are usable.
func (c *Controls) exclusively(ctx context.Context, f func() error) error {
	if err := c.usable(); err != nil {
		return err
	}
	return c.host.Exclusively(ctx, f)
}

// onWholeCluster is exclusively for an operation that must reach every node of the cluster.
func (c *Controls) onWholeCluster(ctx context.Context, f func() error) error {
	return c.exclusively(ctx, func() error {
		if err := c.checkWholeCluster(); err != nil {
			return err
		}
		return f()
	})
}

// checkWholeCluster returns nil if this process runs every node of the cluster.
func (c *Controls) checkWholeCluster() error {
	n, o := c.slots[0].Node(), c.options()
	brokers := 0
	for range n.Image().Brokers() {
		brokers++
	}
	if !n.IsBroker() || brokers > len(c.slots) || o.ClusterSize == 0 && o.Static.HasOtherControllers() {
		return conflictf("this control needs all nodes in one process: run a single node, or use --nodes")
	}
	return nil
}

// reachable returns the nodes that are running and not isolated.
func (c *Controls) reachable() []*assembly.Node {
	return slices.DeleteFunc(c.host.Nodes(), func(n *assembly.Node) bool { return !n.Running() || c.links.Isolated(n.ID()) })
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
