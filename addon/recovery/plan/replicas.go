package plan

import (
	"slices"

	"sluice/replication/metadata"
	"sluice/replication/partition"
)

// ReplicaLog is what a surviving node has reported of a partition.
type ReplicaLog struct {
	Position   partition.Position
	Incomplete bool // it is known to lack committed records
	Serving    bool // its node serves clients
}

// CompareReplicas finds the replicas that may lead a partition after the loss of the quorum.
func CompareReplicas(p *metadata.Partition, reported map[metadata.BrokerID]ReplicaLog) (found metadata.Copies) {
	var logs []partition.Position // of found.Seen
	for _, id := range p.Replicas {
		if log, ok := reported[id]; ok && !log.Incomplete {
			found.Seen = append(found.Seen, id)
			logs = append(logs, log.Position)
		}
	}
	if len(logs) == 0 {
		return found
	}
	// The log of a running leader can grow until the recovery takes effect. Whatever it acknowledges
	// meanwhile reaches its ISR, so there the order in which the logs were read must not decide.
	leads := slices.Contains(found.Seen, p.Leader) && reported[p.Leader].Serving
	compare := partition.Completeness(logs)
	best := slices.MaxFunc(logs, compare)
	if leads {
		best = reported[p.Leader].Position
	}
	for i, id := range found.Seen {
		if compare(logs[i], best) >= 0 && (!leads || slices.Contains(p.ISR, id)) {
			found.Best = append(found.Best, id)
		}
	}
	return found
}
