// Package replica drives this broker's partitions. A Replica owns one log and its leadership state.
// The Set of replicas applies metadata deltas and runs the background work: flushing, retention,
// checkpoints and producer expiry.
//
// Only a Replica appends to its log. Appends and role changes run on the caller's goroutine under
// the partition's write lock; consumers read an atomically published role and high watermark.
// Set.applying serializes changes to the set of replicas and is taken before any write lock.
//
// # Roles and invariants
//
// A Replica leads (replica.go), follows (follow.go, truncate.go), withholds leadership because its
// log may lack records (suspect.go), or is gone: deleted or offline. Package partition explains why
// an acknowledged record survives the loss of its leader. It relies on these rules of the log:
//
//   - A write checks the role and changes the log under one hold of the write lock, and each batch
//     carries the epoch of the leader that appended it. An epoch has one leader, so logs that have
//     the same epoch at an offset have the same history up to there.
//   - A follower's fetch offset acknowledges all records before it. The leader counts it only if
//     the epoch of the follower's last record shows that those records are the leader's own.
//   - Otherwise the follower truncates to where the logs diverge, which package pull works out. Its
//     own high watermark would be the wrong place: that trails the leader's, so acknowledged
//     records can lie above it (KIP-101).
//   - Neither a leader nor a follower counts a record before it is synced (sync.go), unless the topic
//     has opted out.
package replica
