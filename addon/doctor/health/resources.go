package health

// The checks of what takes up a broker's disks and memory.

import (
	"fmt"

	"sluice/internal/units"
	"sluice/protocol/ext/report"
)

// checkStrays reminds the operator of the records that no broker serves or deletes.
func checkStrays(c Cluster, f *findings) {
	for _, b := range c.Brokers {
		if s := report.OfStrays.In(b.Configs); s.Count > 0 {
			f.add(Warning, "stray-data",
				fmt.Sprintf("broker %d keeps %s in %s, which it neither serves nor deletes: %s", b.ID, size(s.Bytes), units.Count(s.Count, "stray partition"), some(s.First)),
				"if the topic was deleted or moved on purpose, delete the directory; after a loss of metadata it may be the last copy, which `sluice dump --records DIRECTORY/*.log` reads")
		}
	}
}

// checkMemory finds brokers whose state is outgrowing their memory.
func checkMemory(c Cluster, f *findings) {
	for _, b := range c.Brokers {
		m := report.OfMemory.In(b.Configs)
		if h := m.NearLimit; h != nil {
			f.add(Warning, "memory-near-limit",
				fmt.Sprintf("the process of broker %d cannot free %s of its %s of memory, and may run out; the broker has %s, %s and %s",
					b.ID, size(h.RetainedBytes), size(h.LimitBytes),
					units.Count(h.Partitions, "partition"), units.Count(h.Groups, "group"), units.Count(h.TransactionalIDs, "transactional ID")),
				"add memory, or delete unused topics and groups; look for an application that takes a new group ID or transactional ID at each start")
		}
		if m.FullGroups {
			f.add(Error, "groups-full",
				fmt.Sprintf("groups use all of their memory on broker %d, so a new group cannot commit offsets (POLICY_VIOLATION)", b.ID),
				"delete unused groups with `sluice group delete`, or add memory; look for an application that takes a new group ID at each start")
		}
		if m.FullGroupMembers {
			f.add(Error, "group-members-full",
				fmt.Sprintf("group members use their memory on broker %d, so it refuses new ones, first those with many topics (GROUP_MAX_SIZE_REACHED)", b.ID),
				"look in `sluice group list` for an application that does not close its consumers, or add memory")
		}
		if m.FullTransactions {
			f.add(Error, "transactions-full",
				fmt.Sprintf("transactional IDs use all of their memory on broker %d, so new ones are refused (POLICY_VIOLATION)", b.ID),
				"lower transactional.id.expiration.ms, or add memory; look for an application that takes a new transactional ID at each start")
		}
		if m.FullRegistryBytes > 0 {
			f.add(Warning, "registry-full",
				fmt.Sprintf("the schema registry on broker %d is full at %s, so it refuses new schemas", b.ID, size(m.FullRegistryBytes)),
				"delete unused subjects permanently; below 512 MiB of schemas, more memory helps too")
		}
	}
}

func size(bytes int64) string { return units.FormatSize(float64(bytes)) }
