package backend

import (
	"sluice/broker/coordinator/machine"
	"sluice/broker/coordinator/sharestate"
)

// ShareStates runs operations on the share coordinator, which has one state machine for each
// __share_group_state partition that this node leads. See coordinator.Runtime.
type ShareStates interface {
	// Submit runs op and calls done once op's records are committed.
	Submit(partition int32, op func(m *sharestate.Machine, nowMs int64) (machine.Effects, error), done func(error))
}
