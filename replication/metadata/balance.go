package metadata

import (
	"math"

	"sluice/protocol/logrecord"
	"sluice/replication/internal/btree"
)

// maxElectionsPerOp limits the elections per operation, as in Kafka. The next operation follows
// immediately.
const maxElectionsPerOp = 1000

// A periodicTask is background work of the active controller.
type periodicTask struct {
	intervalMs int64 // 0: never
	nextMs     int64
	work       func(m *Machine) []logrecord.ClusterRecord
}

// periodicTasks returns the preferred leader election (auto.leader.rebalance.enable) and the
// unclean election for leaderless partitions whose topics allow it.
func periodicTasks(s Settings) []periodicTask {
	return []periodicTask{
		{intervalMs: s.LeaderBalanceIntervalMs, work: (*Machine).balanceLeaders},
		{intervalMs: s.UncleanElectionIntervalMs, work: (*Machine).electUncleanLeaders},
	}
}

// nextTaskMs returns when the next task is due, or math.MaxInt64. A single-broker cluster has no
// tasks, because no other broker could lead.
func (m *Machine) nextTaskMs() int64 {
	next := int64(math.MaxInt64)
	if btree.Len(m.next.brokers) < 2 {
		return next
	}
	for _, r := range m.periodicTask {
		if r.intervalMs > 0 {
			next = min(next, r.nextMs)
		}
	}
	return next
}

// dueTask returns the index of the first due task, or -1.
func (m *Machine) dueTask(nowMs int64) int {
	for i, r := range m.periodicTask {
		if r.intervalMs > 0 && r.nextMs <= nowMs && btree.Len(m.next.brokers) > 1 {
			return i
		}
	}
	return -1
}

// schedule is the next run time of a periodic task.
type schedule struct {
	work   int
	nextMs int64
}

// runTask runs one periodic task.
func (m *Machine) runTask(i int, nowMs int64) Result {
	records := m.periodicTask[i].work(m)
	next := nowMs + m.periodicTask[i].intervalMs
	if len(records) >= maxElectionsPerOp {
		next = nowMs
	}
	return Result{Records: records, Splittable: true, schedule: &schedule{i, next}}
}

func (m *Machine) balanceLeaders() []logrecord.ClusterRecord {
	return m.electBatch(func(t *Topic, p *Partition) (election, bool) {
		return electPreferred, len(p.Replicas) > 0 && p.Leader != p.Replicas[0]
	})
}

func (m *Machine) electUncleanLeaders() []logrecord.ClusterRecord {
	return m.electBatch(func(t *Topic, p *Partition) (election, bool) {
		return electUnclean, p.Leader == NoBroker && m.uncleanElection(t.Name)
	})
}

// electBatch runs up to maxElectionsPerOp elections that change a partition.
func (m *Machine) electBatch(of func(*Topic, *Partition) (how election, concerned bool)) []logrecord.ClusterRecord {
	var records []logrecord.ClusterRecord
	for t := range btree.Values(m.next.topics) {
		for i := range t.Partitions {
			how, concerned := of(t, &t.Partitions[i])
			if !concerned {
				continue
			}
			b := m.newPartitionChange(t, int32(i), m.mayLead(m.next.active))
			b.election = how
			if r := b.build(); r != nil {
				if records = append(records, r); len(records) == maxElectionsPerOp {
					return records
				}
			}
		}
	}
	return records
}
