// Package addon is the boundary between a node and the add-ons in addon. An add-on has a
// Definition, which addon/all lists; the broker knows none. The node offers a Host, and the add-on
// returns its Parts.
//
// The package has only what today's add-ons need. Prefer a service, a report or a call to a new hook.
package addon

import (
	"context"
	"net"

	"sluice/broker/backend"
	"sluice/broker/coordinator/group"
	"sluice/broker/metrics"
	"sluice/broker/peer/noderpc"
	"sluice/broker/service"
	"sluice/protocol/ext/report"
	"sluice/replication/controller"
	"sluice/replication/metadata"
)

// Parts is what an add-on gives to one run of a node. Every field is optional. The node visits the
// add-ons in the order of their list, and stops and closes them in reverse.
type Parts struct {
	// Services returns the background services of a broker. They start once it serves clients.
	Services func() []service.Service
	// Reports are served once a broker is open.
	Reports report.Table
	// Calls are served by a broker once it is open. A controller serves those that package noderpc gives it,
	// from the time that it has its metadata log, and so without Open or before it.
	Calls noderpc.Table
	// Metrics adds its sources to those of an open broker.
	Metrics func(*metrics.State)
	// Endpoint is its HTTP API.
	Endpoint *Endpoint
	// Offer is what Find returns to its routes, its controls and other add-ons.
	Offer any

	// The steps of a broker's life, in their order. Only Prepare also runs on a node that is no broker.

	// Open creates the add-on's components. The broker has neither registered nor opened a log.
	Open func(*Broker) error
	// Registered follows once all add-ons are open and the metadata is current, still before the logs open.
	Registered func(context.Context)
	// Apply follows each change of the metadata, after the replicas and before the coordinators. It must
	// not wait for the controller, which waits for it.
	Apply func(*metadata.Delta)
	// Prepare fills the cluster, which serves requests by then. It runs only in the first start of a process's
	// first node, and an error ends that start. Clients wait for it if there is an Environment.Prepared.
	Prepare func(context.Context) error
	// Stop ends the work that requests in flight may wait for. It follows the end of the services, or
	// the short time that a stopping broker gives them. A start that fails may skip it.
	Stop func()
	// Close releases what Open has acquired, also if Open has failed.
	Close func() error

	// The points at which the broker consults an add-on.

	// BeforeDiscard can refuse an operator's consent to discard the metadata log.
	BeforeDiscard func(context.Context, controller.Consent) error
	// BeforeLoss is replica.Options.BeforeLoss, for topics of the add-on's choice.
	BeforeLoss map[string]func() bool
	// Backup returns the broker's part in the backups, for report.Node. At most one add-on has it.
	Backup func() *report.Backup
	// Schemas checks the records of topics with schema validation. At most one add-on has it.
	Schemas backend.SchemaChecker
	// Rebalanced follows each rebalance of a group that the broker coordinates. It must not block.
	Rebalanced func(group.Rebalance)
}

// The values of Endpoint.Key.
const (
	SQSEndpoint      = "sqs"
	RegistryEndpoint = "schema_registry"
)

// An Endpoint is an HTTP API of a broker, on an address of its own.
type Endpoint struct {
	Address string // a comma-separated list of HOST:PORT; empty if the endpoint is off
	// Errors call the endpoint Name, and advise on its Flag and Config.
	Name, Flag, Config string
	// Key is its field in the log line "ready".
	Key string
	// Check finds a mistake in the configs when the address is bound, before the start changes anything. It may be nil.
	Check func() error
	// Open creates the server, once the add-on is open and the dynamic configs apply.
	Open func(net.Listener) (Server, error)
}

// A Server serves an Endpoint.
type Server interface {
	// Serve begins to accept connections, when the node's start is complete. It does not block.
	Serve()
	// Shutdown completes the requests in flight, or aborts them when ctx ends. It may be called twice, and
	// without Serve.
	Shutdown(ctx context.Context) error
}
