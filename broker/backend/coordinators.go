package backend

import (
	"sluice/broker/coordinator"
	"sluice/broker/coordinator/group"
	"sluice/broker/coordinator/machine"
	"sluice/broker/coordinator/txn"
)

// Coordinator runs operations on a coordinator, which has one state machine for each partition of its
// topic that this node leads. See coordinator.Runtime.
type Coordinator[M any] interface {
	// Submit runs op and calls done once op's records are committed, in submission order.
	Submit(partition int32, op func(m M, nowMs int64) (machine.Effects, error), done func(error))
	// Park is Submit for a request that a later operation may complete by its token.
	Park(partition int32, op func(m M, nowMs int64, t machine.Token) (machine.Effects, error), done func(response any, err error))
	// EndTransaction appends a transaction marker. A group then commits or aborts its pending offsets.
	EndTransaction(partition int32, e coordinator.EndTransaction, done func(error))
	// Partitions returns the partitions that this node coordinates, in ascending order.
	Partitions() []int32
}

// The coordinators of __consumer_offsets and __transaction_state.
type (
	Groups       interface{ Coordinator[*group.Machine] }
	Transactions interface{ Coordinator[*txn.Machine] }
)
