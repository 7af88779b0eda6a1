package addon

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"

	"go.uber.org/zap"

	"sluice/broker/config"
	"sluice/broker/web/guard"
	"sluice/broker/web/route"
	"sluice/internal/retry"
)

// A Definition is an add-on's entry in the list with which a process starts its nodes. Every field but
// Name is optional.
type Definition struct {
	Name string
	// Needs are the add-ons that must be in the list too, because this one calls Find for them.
	Needs []string
	// Load reads the add-on's files once for all nodes, before any of them changes a disk. Its result
	// replaces this definition.
	Load func(Launch) (Definition, error)
	// Parts returns what one run of a node runs. The node has not started, and Find works only later.
	Parts func(Node) Parts
	// Admin returns what a node's admin port serves. An error ends the start before the port is bound.
	Admin func(Port) (Admin, error)
	// Controls are its steps in the test controls.
	Controls Controls
	// Waits returns the waits of the embedding API. At most one add-on has it.
	Waits func(Slot) Waits
}

// Launch is what a process is started with, besides the configs of its nodes.
type Launch struct {
	// Init, Drill and DrillAt have the meaning of those fields of broker.Config.
	Init    string
	Drill   bool
	DrillAt time.Time
	// FixtureKey is the secret of the test fixture that has started the process, or "".
	FixtureKey string

	Static  *config.Broker // of the first node
	Environ []string
	Log     *zap.Logger // for the events that concern all nodes
}

// Load checks that a list is complete, and returns it with each Definition.Load applied.
func Load(list []Definition, launch Launch) ([]Definition, error) {
	loaded := slices.Clone(list)
	for i, d := range list {
		for _, needed := range d.Needs {
			// Otherwise the add-on would start, and meet a nil at its first use of the other.
			if !Has(list, needed) {
				return nil, fmt.Errorf("the add-on %s needs the add-on %s", d.Name, needed)
			}
		}
		if d.Load == nil {
			continue
		}
		var err error
		loaded[i], err = d.Load(launch)
		if err != nil {
			return nil, err
		}
	}
	return loaded, nil
}

// Has reports whether a list has the add-on with a name.
func Has(list []Definition, name string) bool {
	return slices.ContainsFunc(list, func(d Definition) bool { return d.Name == name })
}

// A Port is a node's admin port. It outlives a node that the test controls stop or restart, so a handler
// asks the Slot for the node on each request, and keeps none of its components.
type Port struct {
	Slot
	Guard guard.Guard
	// Controls reports whether the test controls are enabled, and ClockOffsetMs how far they have advanced
	// the clock.
	Controls      bool
	ClockOffsetMs func() int64
}

// Admin is an add-on's part of an admin port. Every field is optional.
type Admin struct {
	// Routes are served under /api/v1.
	Routes []route.Route
	// Mount adds routes outside /api/v1, which check their callers themselves.
	Mount func(handle func(pattern string, h http.Handler))
	// Wrap intercepts all requests. An add-on that is later in the list gets them first.
	Wrap func(next http.Handler) http.Handler
	// Interrupt ends the requests in progress that are not Routes, when the port begins to close.
	Interrupt func()
}

// Controls are an add-on's steps in the test controls. Every field is optional.
type Controls struct {
	// Reset follows the control of that name, once the cluster is empty. Clear follows once its records are gone.
	Reset, Clear func(ctx context.Context, n Node) error
	// Settle completes the work that an advance of the clock has made due, before the logs are cleaned.
	Settle func(ctx context.Context, reachable []Node) error
	// Rewind precedes the restore of a snapshot, while all nodes are stopped. Its result runs once they
	// have started again.
	Rewind func(stopped []Node) func(ctx context.Context, reachable []Node) error
}

// PollUntil repeats a step of a test control until it returns nil or ctx ends.
func PollUntil(ctx context.Context, check func() error) error {
	if err := (retry.Policy{First: time.Millisecond, Max: 20 * time.Millisecond}).Do(ctx, nil, check); err != nil {
		return fmt.Errorf("%w: %w", err, ctx.Err())
	}
	return nil
}

// Waits are documented on broker.Broker.
type Waits interface {
	WaitForAssignment(ctx context.Context, group, topic string) error
	WaitForGroup(ctx context.Context, group string) error
	WaitForIdle(ctx context.Context) error
	WaitForQueue(ctx context.Context, queue string) error
	WaitForRecords(ctx context.Context, topic string, n int, filter string) error
}
