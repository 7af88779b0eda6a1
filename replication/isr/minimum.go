package isr

// The defaults of a cluster in which nobody has set default.replication.factor and min.insync.replicas.
const (
	// SafeReplicas is how many replicas a new partition gets, if the cluster has as many brokers.
	SafeReplicas = 3
	// SafeMinimum is how many replicas must be in sync in a partition with SafeReplicas or more.
	SafeMinimum = 2
)

// Unset stands for a min.insync.replicas that nobody has set.
const Unset = -1

// Kafka and every release of Sluice store min.insync.replicas=1 in a cluster with eligible leader
// replicas, although nobody has set it. So a 1 that somebody has set is stored in another spelling, which
// all of them read as the same number.
const (
	StoredDefault = "1"
	StoredChoice  = "01"
)

// MinimumFeature is in the registration of a broker that, as a leader, applies SafeMinimum. Release 0.9
// and a broker with a static min.insync.replicas=1 lack it. It is never finalized.
const MinimumFeature = "sluice.safe.min.isr"

// Minimum returns how many replicas must be in sync for a partition to commit records. configured is
// the topic's min.insync.replicas, or Unset.
func Minimum[ID ~int32](configured int, replicas, adding, removing []ID) int {
	if configured != Unset {
		return min(configured, len(replicas)) // one replica stays writable under a setting meant for three
	}
	// A reassignment lists the old and the new replicas. Counting all would stop a partition with one
	// or two replicas until its copies have caught up.
	return DefaultMinimum(len(replicas) - max(len(adding), len(removing)))
}

// DefaultMinimum returns what Unset means for a replication factor. If both of two replicas had to be
// in sync, each restart would stop the writes.
func DefaultMinimum(factor int) int {
	if factor >= SafeReplicas {
		return SafeMinimum
	}
	return 1
}
