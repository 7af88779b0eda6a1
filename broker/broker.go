// Package broker runs Sluice inside a Go program. Start runs one node and StartCluster runs
// several; `sluice serve` uses the same calls. The methods of Broker and Cluster are safe for
// concurrent use.
//
// This package adds the add-ons to [sluice/broker/assembly/broker], which documents the fields and
// methods of the types.
//
// To follow a request, begin with server/read.go, which reads it, and api/table.go, which names its
// handler, such as api/produce. docs/develop/architecture.md has the map.
package broker

import (
	"context"

	"sluice/addon/all"
	"sluice/broker/assembly/broker"
)

// Start runs a node. It returns when clients can produce or, on a controller-only node, when the
// node takes part in the quorum. ctx bounds only the start. Errors are written for the operator.
func Start(ctx context.Context, c Config) (*Broker, error) {
	return broker.Start(ctx, c, all.Addons()...)
}

// StartCluster runs nodes 1 to n in this process and returns when clients can produce to all of
// them. c applies to every node and must select the dev profile.
//
// The nodes use the subdirectories node1, node2, … of the data directory, and consecutive ports;
// port 0 selects free ones. The default replication factor is min(n, 3).
func StartCluster(ctx context.Context, c Config, n int) (*Cluster, error) {
	return broker.StartCluster(ctx, c, n, all.Addons()...)
}

// MaxClusterNodes is the largest cluster that StartCluster runs.
const MaxClusterNodes = broker.MaxClusterNodes

type (
	// Config configures one node. With only Dev and Ephemeral set, it describes an in-memory broker on
	// localhost:9092.
	Config = broker.Config
	// User is an account of a development broker.
	User = broker.User
	// Broker is a handle on one node: a broker, a controller, or both.
	Broker = broker.Broker
	// Cluster is several nodes in this process that make up one Kafka cluster.
	Cluster = broker.Cluster
	// Topic describes a topic for Broker.CreateTopic.
	Topic = broker.Topic

	// Controls lets a test inject faults, stop and isolate nodes, advance the clock, save and restore
	// snapshots, and trace requests (docs/guides/test-controls.md).
	Controls = broker.Controls
	// Fault selects requests, and gives them an error, a delay or a dropped connection.
	Fault = broker.Fault
	// FaultStatus is a Fault with its ID and its number of Hits.
	FaultStatus = broker.FaultStatus
	// TraceFilter selects the requests that Controls.Trace reports.
	TraceFilter = broker.TraceFilter
	// TraceEvent is one request and its response.
	TraceEvent = broker.TraceEvent
	// NodeStatus is what the controls have done to a node.
	NodeStatus = broker.NodeStatus
	// ClockStatus is the time by which data expires.
	ClockStatus = broker.ClockStatus
	// Snapshot describes a saved state.
	Snapshot = broker.Snapshot
)

// The values of Fault.Drop.
const (
	DropBefore = broker.DropBefore // close the connection; the request has no effect
	DropAfter  = broker.DropAfter  // the request takes effect, but its response is lost
)

var (
	// ErrResetRefused is returned by Broker.Reset and Broker.Clear outside the dev profile.
	ErrResetRefused = broker.ErrResetRefused
	// ErrControlsDisabled is returned by the methods of Controls unless they are enabled.
	ErrControlsDisabled = broker.ErrControlsDisabled
	// ErrSnapshotNotFound is wrapped by the error for an unknown snapshot name.
	ErrSnapshotNotFound = broker.ErrSnapshotNotFound
)
