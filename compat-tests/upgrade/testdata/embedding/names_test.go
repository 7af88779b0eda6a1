package broker_test

import (
	"context"
	"time"

	"sluice/broker"
)

// The names that the manual gives only in prose, with their signatures.
var (
	_ = broker.Config{KafkaVersion: "3.9"}

	_ interface {
		Clear(ctx context.Context) error
		WaitForAssignment(ctx context.Context, group, topic string) error
		WaitForGroup(ctx context.Context, group string) error
		WaitForIdle(ctx context.Context) error
		WaitForQueue(ctx context.Context, queue string) error
		WaitForRecords(ctx context.Context, topic string, n int, filter string) error
	} = (*broker.Broker)(nil)

	_ interface {
		AddFault(f broker.Fault) (broker.FaultStatus, error)
		AdvanceClock(ctx context.Context, d time.Duration) error
		ClearFaults()
		Clock() broker.ClockStatus
		DeleteSnapshot(ctx context.Context, name string) error
		Faults() []broker.FaultStatus
		HealNode(ctx context.Context, id int32) error
		IsolateNode(ctx context.Context, id int32) error
		MoveLeader(ctx context.Context, topic string, partition, node int32) error
		Nodes() []broker.NodeStatus
		Rebalance(ctx context.Context, group string) error
		RemoveFault(id int64) error
		RestoreSnapshot(ctx context.Context, name string) error
		SaveSnapshot(ctx context.Context, name string) (broker.Snapshot, error)
		SlowFollower(ctx context.Context, id int32, delay time.Duration) error
		Snapshots() ([]broker.Snapshot, error)
		StartNode(ctx context.Context, id int32) error
		StopNode(ctx context.Context, id int32) error
		Trace(ctx context.Context, f broker.TraceFilter) (<-chan broker.TraceEvent, error)
	} = (*broker.Controls)(nil)
)
