package isr

import "slices"

// SafeReplicas is the most replicas that a partition gets unless somebody asks for more.
const SafeReplicas = 3

// Defaults is the rule for every replication factor and min.insync.replicas that nobody has set. brokers
// counts the cluster's for a new topic, and a partition's own for its minimum.
func Defaults(brokers int) (factor, minimum int) {
	if brokers >= SafeReplicas {
		return SafeReplicas, 2
	}
	return max(brokers, 1), 1 // if both of two replicas had to be in sync, each restart would stop the writes
}

// Unset stands for a min.insync.replicas that nobody has set.
const Unset = -1

// Kafka and every release of Sluice store min.insync.replicas=1 in a cluster with eligible leader
// replicas, although nobody has set it, and 1 or 2 with an internal topic. So a value that somebody sets
// there gets ChoicePrefix, with which all of them read the same number.
const (
	StoredDefault = "1"
	ChoicePrefix  = "0"
	StoredChoice  = ChoicePrefix + StoredDefault
)

// IsStoredDefault reports whether the stored minimum of an internal topic is one of Defaults.
func IsStoredDefault(stored string) bool { return stored == "1" || stored == "2" }

// MinimumFeature is in the registration of a broker that, as a leader, applies Defaults. Kafka and a
// broker with a static min.insync.replicas=1 lack it. It is never finalized.
const MinimumFeature = "sluice.safe.min.isr"

// Minimum returns how many replicas must be in sync for a partition to commit records. configured is
// the topic's min.insync.replicas, or Unset. gone has the replicas whose brokers have left the cluster.
func Minimum[ID ~int32](configured int, replicas, adding, removing, gone []ID) int {
	if configured != Unset {
		return min(configured, len(replicas)) // one replica stays writable under a setting meant for three
	}
	countWithout := func(others []ID) (brokers int) {
		for _, id := range replicas {
			if !slices.Contains(others, id) && !slices.Contains(gone, id) {
				brokers++
			}
		}
		return brokers
	}
	// A reassignment lists the old and the new replicas. Counting all would stop a partition with one
	// or two replicas until its copies have caught up.
	_, minimum := Defaults(min(countWithout(adding), countWithout(removing)))
	return minimum
}
