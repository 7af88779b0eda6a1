// Package console is the web console: the embedded pages in web/, and the JSON routes behind them.
//
// The console is a Kafka client. Each HTTP request gets its own client from package localclient,
// which acts as the logged-in user, so ACLs and quotas apply as they do on the wire. What Kafka's
// APIs do not offer cheaply comes from each broker's report, and is shown only for resources that
// the user could describe.
//
// Between requests the routes keep only the brokers' last responses, for a few seconds (see ask.go).
// On each broker, a Recorder samples the history that the charts and diagnoses use.
package console

import (
	"context"
	"fmt"
	"slices"

	"sluice/addon/bucket/backup"
	"sluice/addon/bucket/objstore"
	"sluice/broker/peer/localclient"
	"sluice/broker/web/guard"
	"sluice/broker/web/route"
	"sluice/protocol/ext/owntopic"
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

	shared *shared // set by Routes
}

// maxEvaluations is the number of requests that may run users' expressions at once, each of which
// can take a core and tens of MiB.
const maxEvaluations = 4

// shared is what the calls of one admin port have in common.
type shared struct {
	answers     answers
	evaluations chan struct{} // holds a token for each call that runs expressions
	exports     chan struct{} // holds a token for each download
	reads       chan struct{} // holds a token for each other call that reads records
	bucketReads chan struct{} // holds a token while a call reads the bucket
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

type settings struct {
	Version  string `json:"version"`
	Access   Level  `json:"access"`
	Controls bool   `json:"controls"`
	Tour     bool   `json:"tour"`
	// ManagedTopics lets a page leave out the actions that the routes would refuse.
	ManagedTopics []string `json:"managed_topics"`
	Registry      string   `json:"registry" doc:"built-in, external, or empty if there is none."`
}

func (c Console) settings(ctx context.Context, _ route.Empty) (settings, error) {
	s := settings{Version: c.Version, Access: c.Level, Controls: c.Controls, Tour: c.Tour, ManagedTopics: owntopic.Names()}
	registry, err := c.Registry(guard.CallerOf(ctx))
	switch {
	case registry == nil:
	case registry.External:
		s.Registry = "external"
	default:
		s.Registry = "built-in"
	}
	return s, err
}
