package replica

import (
	"slices"
	"strconv"
	"strings"
)

// Throttled is a parsed leader.replication.throttled.replicas or
// follower.replication.throttled.replicas.
type Throttled struct {
	all     bool
	brokers map[int32][]int32 // by partition
}

// ParseThrottled parses PARTITION:BROKER entries, or a single * for all replicas. It skips
// malformed entries.
func ParseThrottled(members []string) Throttled {
	if len(members) == 1 && members[0] == "*" {
		return Throttled{all: true}
	}
	var t Throttled
	for _, member := range members {
		partition, broker, _ := strings.Cut(member, ":")
		p, errPartition := strconv.ParseInt(partition, 10, 32)
		b, errBroker := strconv.ParseInt(broker, 10, 32)
		if errPartition != nil || errBroker != nil {
			continue
		}
		if t.brokers == nil {
			t.brokers = map[int32][]int32{}
		}
		t.brokers[int32(p)] = append(t.brokers[int32(p)], int32(b))
	}
	return t
}

// Has reports whether a broker's replica of a partition is among them.
func (t Throttled) Has(partition, broker int32) bool {
	if t.all {
		return true
	}
	return slices.Contains(t.brokers[partition], broker)
}
