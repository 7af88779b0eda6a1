// Package group is the group coordinator as a pure state machine, with the states, error codes and
// records of Apache Kafka 4.4. One Machine holds the groups and committed offsets of one partition
// of __consumer_offsets. Each group type implements the interface in group.go.
//
// State reaches the log in three ways:
//   - Offsets (offsets_*.go) change only when their records are replayed.
//   - A classic group (classic_*.go) is richer than its record: barriers, pending members and
//     unselected protocols live only in memory. Operations change it directly and log snapshots
//     (machine.Effects.Live). Replay restores it exactly in the states Stable and Empty.
//   - A consumer group (consumer_*.go) is exactly its records. Operations apply them step by step
//     and are rolled back if the log refuses them (tentative.go). A streams group (streams_*.go)
//     works the same way.
//
// # Why no two members own a partition
//
// A classic group moves all its members from one generation to the next together:
//
//	Empty                no members; a join starts a rebalance
//	PreparingRebalance   JoinGroup requests wait for all members, or for the rebalance timeout
//	CompletingRebalance  the next generation; SyncGroup requests wait for the leader's assignment
//	Stable               that assignment is committed; a change of members starts a rebalance
//
// The group's leader, which is a client, divides the partitions. A member gives up its partitions
// before it rejoins or, with a cooperative assignor, reports those that it keeps. The coordinator
// ensures that a generation waits for the members to rejoin (completeJoinIfAllJoined), has only one
// assignment (storeAssignment), and refuses the requests of any other generation.
//
// A consumer group has no barrier. The coordinator computes a target assignment, and each heartbeat
// moves one member towards it (memberState, nextProgress). A partition changes owner in three steps:
//
//  1. The coordinator withdraws it from the old owner's assignment, but still counts it as held.
//  2. The old owner reports that it has stopped consuming it, or is removed from the group.
//  3. The new owner's next heartbeat finds that no member holds it, and receives it.
//
// Each step is a record, and a response waits until its records are committed, so a new coordinator
// knows every owner.
//
// In both protocols, a member that has missed a timeout may still be running, and Fetch does not
// check membership. It can read a partition that it has lost, but validateCommit refuses its
// offsets, so it cannot overwrite the new owner's position. The exception is a transactional commit
// that names no member, which only its producer epoch fences.
package group
