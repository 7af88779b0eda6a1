package api

// On a single broker, a queue's workers get each other's partitions if that suits their client (decision 28).

import (
	"strings"
	"slices"

	"sluice/broker/coordinator/group"
	"sluice/broker/coordinator/machine"
)

// fetchOnlyWhenIdle has prefixes of the software names of Java's client, librdkafka and Confluent's
// wrappers of it. Others, such as franz-go, fetch ahead, and would lock jobs that they cannot start.
var fetchOnlyWhenIdle = []string{"apache-kafka-java", "librdkafka", "confluent-kafka-"}

// takesAnyPartition reports whether further partitions are harmless to a client. With partitions on
// several leaders, it would lock jobs at one while it runs those of another.
func (h *Handlers) takesAnyPartition(c *Context) bool {
	known := slices.ContainsFunc(fetchOnlyWhenIdle, func(prefix string) bool { return strings.HasPrefix(c.ClientSoftwareName, prefix) })
	return known && len(slices.Collect(h.Controller.Image().Brokers())) == 1
}

// assignedWorkers asks the group coordinator, which is then this broker, how many workers have each of
// a worker's partitions. It returns 0 unless takesAnyPartition can have given the worker more.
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
