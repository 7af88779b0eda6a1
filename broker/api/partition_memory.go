package api

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/internal/memory"
	"sluice/protocol/ext/owntopic"
	"sluice/protocol/logrecord"
	"sluice/replication/metadata"
)

// withinMemory refuses an operation that gives this node more replicas than its memory can hold. The node
// would otherwise be killed, and again at each start. A controller does not know the memory of other
// nodes, but it spreads replicas evenly.
//
// op must return its records even for a request that only validates. withinMemory then counts and drops them.
func (h *Handlers) withinMemory(op metadata.Op, validateOnly bool) metadata.Op {
	pool := h.Memory.Pool(memory.Partitions)
	nodeMiB := (memory.ItemsPerNode * h.Config().MaxItemBytes()) >> 20
	return func(m *metadata.Machine, nowMs int64) (metadata.Result, error) {
		result, err := op(m, nowMs)
		added := h.addedReplicas(result.Records)
		held, limit := pool.Used()/memory.ReplicaBytes, pool.Limit()/memory.ReplicaBytes
		if added > 0 && held+added > limit {
			return metadata.Result{}, &metadata.Error{Code: kerr.PolicyViolation.Code, Message: fmt.Sprintf(
				"Node %d would have %d partitions, and its memory of %d MiB holds %d. Add memory or brokers, or delete topics, schemas or groups.",
				h.NodeID, held+added, nodeMiB, limit)}
		}
		if validateOnly {
			return metadata.Result{Response: result.Response}, err
		}
		// Until the node applies the records and counts again, concurrent requests must see these replicas.
		pool.Charge(added * memory.ReplicaBytes)
		return result, err
	}
}

// addedReplicas leaves out the new internal topics, without which groups and transactions would fail.
func (h *Handlers) addedReplicas(records []logrecord.ClusterRecord) (count int64) {
	internal := false
	for _, r := range records {
		switch r := r.(type) {
		case *logrecord.TopicRecord:
			internal = owntopic.Is(r.Name)
		case *logrecord.PartitionRecord:
			if !internal && slices.Contains(r.Replicas, int32(h.NodeID)) {
				count++
			}
		}
	}
	return count
}
