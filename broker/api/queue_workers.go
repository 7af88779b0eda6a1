package api

// A queue divides its jobs among its workers as far as that suits their client (decision 28).

import (
	"slices"
	"strings"

	"sluice/broker/coordinator/group"
	"sluice/broker/coordinator/machine"
)

// fetchesOnlyWhenIdle recognizes Java's client, librdkafka and Confluent's wrappers of it. Others, such
// as franz-go, fetch ahead. After a small portion, they would lock further jobs that they cannot start.
func fetchesOnlyWhenIdle(c *Context) bool {
	name := c.ClientSoftwareName
	return name == "apache-kafka-java" || name == "librdkafka" || strings.HasPrefix(name, "confluent-kafka-")
}

// takesAnyPartition reports whether further partitions are harmless to a client. With partitions on
// several leaders, it would lock jobs at one while it runs those of another.
func (h *Handlers) takesAnyPartition(c *Context) bool {
	return fetchesOnlyWhenIdle(c) && len(slices.Collect(h.Controller.Image().Brokers())) == 1
}

// assignedWorkers asks the group coordinator, on a single broker, how many workers have each of a
// worker's partitions. It returns 0 for a worker that has Kafka's assignment.
func (h *Handlers) assignedWorkers(c *Context, groupID, memberID string) int {
	partitions := len(h.Shares.SessionPartitions(groupID, memberID))
	if partitions < 2 || !h.takesAnyPartition(c) || h.Shares.QueueSettings(groupID) == nil {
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
