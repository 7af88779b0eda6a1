// Package partition is the deterministic core of partition leadership: the ISR, the high watermark
// and leader epoch checks. It stores no records and does no I/O. State is not safe for concurrent
// use; package replica drives it under the partition's write lock.
//
// # States
//
// The controller decides the leader and the in-sync replicas (ISR), and publishes them as a
// Registration. Each change raises the partition epoch, and each election also the leader epoch.
// A broker is in one of three states:
//
//   - It follows, or waits for a leader. It takes the high watermark from the leader's responses.
//   - It leads. It learns where each follower's log ends from that follower's fetch offset.
//   - It leads and has one Proposal for a new ISR pending. The controller may have applied it, so
//     the leader commits with the maximal ISR, which is the union of the old and the proposed one.
//
// # Why an acknowledged record survives the loss of its leader
//
// A record is committed once it is below the high watermark, which falls only on truncation. The
// invariant is that every replica that the controller may elect has every committed record:
//
//  1. The leader acknowledges an acks=all write only when it is committed, and only if this broker
//     has not followed another since the append (CheckCommitted).
//  2. The high watermark passes a record only when the whole maximal ISR has it, and stands still
//     while the ISR is below min.insync.replicas (AdvanceHighWatermark).
//  3. A follower joins the ISR only when it has every record that may be committed (ProposeGrowth).
//  4. Only the controller changes the ISR, and it refuses a proposal with an old epoch
//     (metadata.AlterPartition). A leader that has been replaced without knowing it can therefore
//     commit no new record: its successor no longer fetches from it, and cannot be removed.
//  5. The controller elects an ISR member or, if none is left, a replica that left the ISR when
//     the high watermark could no longer move (metadata/partitionchange.go).
//  6. Followers truncate to the new leader's log, which by 2 to 5 has the record (package replica).
//
// A write with acks=1 is covered too, unless the ISR is below its minimum or the topic does not sync.
// This does not cover acks=0 or an unclean election. It also assumes that a replica keeps
// what it has fetched, which a restart may break (package lastrun). So a restart voids a follower's
// known position (BrokerEpoch), and an elected replica whose log is in doubt compares it with the
// others before it leads (package withhold).
package partition
