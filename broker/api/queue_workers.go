package api

// On a single broker, every worker of a queue gets other workers' partitions (decision 28).

import (
	"slices"

	"sluice/broker/coordinator/group"
	"sluice/broker/coordinator/machine"
)

// allWorkersSharePartitions is true if no worker can have partitions on several leaders.
func (h *Handlers) allWorkersSharePartitions() bool {
	return len(slices.Collect(h.Controller.Image().Brokers())) == 1
}

// assignedWorkers asks the group coordinator, which is then this broker, how many workers have each of
// a worker's partitions. It returns 0 if the worker cannot have more partitions than on Kafka.
func (h *Handlers) assignedWorkers(groupID, memberID string) int {
	partitions := len(h.Shares.SessionPartitions(groupID, memberID))
	if partitions < 2 || h.Shares.QueueSettings(groupID) == nil || !h.allWorkersSharePartitions() {
		return 0
	}
	// The first value counts, so a fetch does not wait until other groups' records are committed.
	workers := make(chan int, 2)
	h.submitGroup(groupID, func(m *group.Machine, _ int64) (machine.Effects, error) {
		workers <- m.ShareMembersPerPartition(groupID, memberID)
		return machine.Effects{}, nil
	}, func(error) {
		workers <- partitions // while the coordinator loads, assume that only one is the worker's own
	})
	return <-workers
}
