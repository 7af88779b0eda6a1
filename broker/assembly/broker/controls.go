package broker

import (
	"context"
	"time"

	"sluice/broker/assembly/testctl"
	"sluice/broker/assembly/testctl/snapshot"
	"sluice/broker/testhook/fault"
	"sluice/broker/testhook/trace"
)

// Controls lets a test inject faults, stop and isolate nodes, advance the clock, save and restore
// snapshots, and trace requests (docs/guides/test-controls.md). It covers all of a cluster's nodes in this
// process, and is safe for concurrent use. The admin port's access rule does not apply: the caller
// owns the broker.
type Controls struct{ impl *testctl.Controls }

// ErrControlsDisabled is returned by the methods of Controls unless they are enabled.
var ErrControlsDisabled = testctl.ErrDisabled

type (
	// Fault selects requests by API, Topic, Partition, Group, ClientID and Node, and gives them an
	// Error, DelayMs, ThrottleMs or Drop. Count, Probability and Seed limit the hits.
	Fault = fault.Fault
	// FaultStatus is a Fault with its ID and its number of Hits.
	FaultStatus = fault.Status
	// TraceFilter selects the requests that Trace reports.
	TraceFilter = trace.Filter
	// TraceEvent is one request and its response.
	TraceEvent = trace.Event
	// NodeStatus is what the controls have done to a node: its ID, Address and Admin, and whether it
	// is Running, Starting, Isolated or has a FollowerDelayMs.
	NodeStatus = testctl.NodeStatus
	// ClockStatus is the time by which data expires: NowMs, and OffsetMs, the sum of all advances.
	ClockStatus = testctl.ClockStatus
)

// The values of Fault.Drop.
const (
	DropBefore = fault.DropBefore // close the connection; the request has no effect
	DropAfter  = fault.DropAfter  // the request takes effect, but its response is lost
)

// Snapshot describes a saved state: its Name, CreatedMs, Bytes and ClockOffsetMs.
type Snapshot = snapshot.Snapshot

// ErrSnapshotNotFound is wrapped by the error for an unknown snapshot name.
var ErrSnapshotNotFound = snapshot.ErrNotFound

// AddFault injects a fault into the requests that arrive from now on.
func (c *Controls) AddFault(f Fault) (FaultStatus, error) {
	return c.impl.AddFault(f)
}

// Faults returns the faults, oldest first, including those that have reached their count.
func (c *Controls) Faults() []FaultStatus {
	return c.impl.Faults()
}

// RemoveFault removes a fault and releases the requests that it is delaying.
func (c *Controls) RemoveFault(id int64) error {
	return c.impl.RemoveFault(id)
}

// ClearFaults removes all faults.
func (c *Controls) ClearFaults() {
	c.impl.ClearFaults()
}

// Trace reports the requests that arrive from now on, as they complete. The channel is closed when
// ctx ends. A slow reader loses events instead of slowing the broker; see TraceEvent.Dropped.
func (c *Controls) Trace(ctx context.Context, f TraceFilter) (<-chan TraceEvent, error) {
	return c.impl.Trace(ctx, f)
}

// Nodes returns the nodes in this process, in order of ID.
func (c *Controls) Nodes() []NodeStatus {
	return c.impl.Nodes()
}

// StopNode shuts a node down cleanly. The node keeps its data, even in memory, and its admin port.
func (c *Controls) StopNode(ctx context.Context, id int32) error {
	return c.impl.StopNode(ctx, id)
}

// StartNode restarts a stopped node on its previous ports and waits until it serves clients. If the
// node cannot reach a quorum yet, StartNode returns and the start continues in the background.
func (c *Controls) StartNode(ctx context.Context, id int32) error {
	return c.impl.StartNode(ctx, id)
}

// IsolateNode cuts a node off from the other nodes. Clients can still reach it.
func (c *Controls) IsolateNode(ctx context.Context, id int32) error {
	return c.impl.IsolateNode(ctx, id)
}

// SlowFollower delays each of a node's fetches from partition leaders. A delay of 0 ends that.
func (c *Controls) SlowFollower(ctx context.Context, id int32, delay time.Duration) error {
	return c.impl.SlowFollower(ctx, id, delay)
}

// HealNode undoes IsolateNode and SlowFollower. It does not wait for the node to catch up.
func (c *Controls) HealNode(ctx context.Context, id int32) error {
	return c.impl.HealNode(ctx, id)
}

// MoveLeader makes a member of a partition's ISR its leader and its preferred replica. It returns
// when the running nodes have applied the change.
func (c *Controls) MoveLeader(ctx context.Context, topic string, partition, node int32) error {
	return c.impl.MoveLeader(ctx, topic, partition, node)
}

// Rebalance starts a rebalance of a group that has members. They learn of it from their next
// heartbeat.
func (c *Controls) Rebalance(ctx context.Context, group string) error {
	return c.impl.Rebalance(ctx, group)
}

// Clock reads the clock that AdvanceClock moves.
func (c *Controls) Clock() ClockStatus {
	return c.impl.Clock()
}

// AdvanceClock makes the existing records, offsets, transactions and share locks older by d, and
// returns when retention, compaction and the timeouts have taken effect. Record timestamps, group
// sessions and failure detection stay on real time. Stopped nodes do not age their records.
func (c *Controls) AdvanceClock(ctx context.Context, d time.Duration) error {
	return c.impl.AdvanceClock(ctx, d)
}

// SaveSnapshot saves the whole cluster's state, and replaces any snapshot of that name. Like
// RestoreSnapshot, it heals and restarts all nodes within this process, so clients reconnect.
func (c *Controls) SaveSnapshot(ctx context.Context, name string) (Snapshot, error) {
	return c.impl.SaveSnapshot(ctx, name)
}

// RestoreSnapshot returns the cluster and its clock to a saved state. A crash leaves either the old
// state or the saved one. Create new clients afterwards: existing ones remember offsets, epochs
// and sequence numbers that no longer exist.
func (c *Controls) RestoreSnapshot(ctx context.Context, name string) error {
	return c.impl.RestoreSnapshot(ctx, name)
}

// Snapshots returns the snapshots, oldest first.
func (c *Controls) Snapshots() ([]Snapshot, error) {
	return c.impl.Snapshots()
}

// DeleteSnapshot deletes a snapshot.
func (c *Controls) DeleteSnapshot(ctx context.Context, name string) error {
	return c.impl.DeleteSnapshot(ctx, name)
}
