// Package replica drives this broker's partitions. A Replica owns one log and its leadership state.
// The Set of replicas applies metadata deltas and runs the background work: flushing, retention,
// checkpoints and producer expiry.
//
// Only a Replica appends to its log. Appends and role changes run on the caller's goroutine under
// the partition's write lock; consumers read an atomically published role and high watermark.
// Set.applying serializes changes to the set of replicas and is taken before any write lock.
package replica
