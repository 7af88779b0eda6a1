package call

import (
	"context"
	"fmt"
	"slices"

	"sluice/addon/bucket/backup"
	"sluice/addon/bucket/objstore"
	"sluice/addon/registry/schemas"
	"sluice/broker/peer/localclient"
	"sluice/broker/web/guard"
	"sluice/replication/metadata"
)

// Level is a value of sluice.console.access.
type Level string

// The levels. Each includes those before it.
const (
	Off      Level = "off"
	Metadata Level = "metadata"
	Read     Level = "read"
	Write    Level = "write"
)

func (l Level) require(needed Level) error {
	order := []Level{Off, Metadata, Read, Write}
	if slices.Index(order, l) < slices.Index(order, needed) {
		return fmt.Errorf("this needs sluice.console.access=%s, and the node has %s", needed, l)
	}
	return nil
}

// Console connects the routes to the node that serves them.
type Console struct {
	Level   Level
	Version string
	// Node returns a running node. It is called for each request.
	Node func() (Node, error)
	// Registry returns the schema registry for a request's caller, or nil if there is none.
	Registry func(guard.Caller) (*Registry, error)
	// Controls and Tour report whether the test controls and the guided tour are available.
	Controls, Tour bool

	Shared *shared // set by WithLimits
}

// maxEvaluations is the number of requests that may run users' expressions at once, each of which
// can take a core and tens of MiB.
const maxEvaluations = 4

// shared is what the calls of one admin port have in common.
type shared struct {
	answers     answers
	Evaluations chan struct{} // holds a token for each call that runs expressions
	Exports     chan struct{} // holds a token for each download
	reads       chan struct{} // holds a token for each other call that reads records
	BucketReads chan struct{} // holds a token while a call reads the bucket
}

// Node is the console's way into the cluster.
type Node struct {
	ID      int32
	Image   *metadata.Image
	Brokers *localclient.Brokers
	Store   objstore.Store // nil unless the node has tiered storage
	// Restore acts with the node's own rights. The console calls it only for dry runs.
	Restore func(ctx context.Context, request backup.Request, progress func(string)) (*backup.Report, error)
	// ClockOffsetMs is how far the test controls have advanced the clock of the coordinators and the
	// share partitions. Pages compare times with the browser's clock, so the routes subtract it.
	ClockOffsetMs int64
}

// Registry is a caller's way to the schema registry.
type Registry struct {
	*schemas.Client
	// External means that the registry sees the node's login and not the caller, so it cannot apply
	// the caller's rights.
	External bool
}

// WithLimits returns the console of one admin port, whose calls share their limits.
func (c Console) WithLimits() Console {
	c.Shared = &shared{
		Evaluations: make(chan struct{}, maxEvaluations), BucketReads: make(chan struct{}, 1),
		Exports: make(chan struct{}, maxExports), reads: make(chan struct{}, maxReads),
	}
	return c
}
