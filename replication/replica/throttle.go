package replica

import (
	"strconv"
	"strings"
)

// Throttled says which replicas of a topic are held to the rate that throttled ones share: those named in
// leader.replication.throttled.replicas or its follower counterpart.
type Throttled struct {
	all     bool
	brokers map[int32][]int32 // by partition
}

// ParseThrottled reads the members of such a config, each PARTITION:BROKER, or one * for every replica. What is neither is left out.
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
	for _, b := range t.brokers[partition] {
		if b == broker {
			return true
		}
	}
	return false
}
