package node

import (
	"sluice/broker/node/liveheap"
	"sluice/internal/memory"
	"sluice/protocol/ext/report"
)

func (n *Node) reportMemory() report.Memory {
	r := report.Memory{NearLimit: n.lastHeap.get(n.heapNearLimit)}
	full := func(s memory.Share) bool { return n.memory.Pool(s).Used() >= n.memory.Pool(s).Limit() }
	r.FullGroups, r.FullTransactions = full(memory.Groups), full(memory.Transactions)
	members := n.memory.Pool(memory.GroupMembers)
	r.FullGroupMembers = members.Used() >= memory.MembersLimit(members.Limit(), memory.LargeSubscriptionBytes)
	if full(memory.Schemas) {
		r.FullRegistryBytes = n.memory.Pool(memory.Schemas).Used()
	}
	return r
}

// heapNearLimit returns nil while the process has enough memory.
func (n *Node) heapNearLimit() *report.Heap {
	usage := liveheap.Measure(n.transientBytesOfProcess)
	if !usage.NearLimit() {
		return nil
	}
	groups, transactionalIDs := n.inspected.Coordinated()
	return &report.Heap{
		RetainedBytes: usage.RetainedBytes, LimitBytes: usage.LimitBytes,
		Partitions: n.memory.Pool(memory.Partitions).Used() / memory.ReplicaBytes, Groups: groups, TransactionalIDs: transactionalIDs,
	}
}

func (n *Node) transientBytesOfProcess() int64 {
	bytes := memory.DecompressionPool().Used()
	for _, neighbour := range n.options.Neighbours() {
		bytes += memory.TransientBytes(neighbour.memory)
	}
	return bytes
}
