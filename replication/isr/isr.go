// Package isr has the rules for how many replicas a partition needs, on which the controller, the leaders, the
// metrics, the commands and the console must agree.
package isr

// Factor returns a partition's replication factor. As in Kafka (KIP-352), it leaves out the replicas that a
// reassignment is adding.
func Factor[ID ~int32](replicas, adding []ID) int { return len(replicas) - len(adding) }

// UnderReplicated reports whether a partition has fewer replicas in sync than its replication factor.
func UnderReplicated[ID ~int32](replicas, adding, inSync []ID) bool {
	return len(inSync) < Factor(replicas, adding)
}
