// Package backup is what an object store holds for the recovery of a cluster, and the survey that tells
// what can be rebuilt from it (docs/operate/restore.md). It needs no broker. The functions are safe for
// concurrent use.
//
// # Terms
//
//	segment      a range of a tiered partition, in three objects (package layout)
//	copy         the committed records of a partition that is not tiered, in parts (package logcopy)
//	state        an immutable object with the topics, configs, users, groups and copies of one moment
//	generation   the states of one cluster; a cluster that has lost all its disks begins another
//	history      the segments that belong together, if several writers have used the store (history.go)
//	survey       one state, joined with a listing of the segments
//	head         the log of one partition, as far as the survey has it
//
// # How a survey finds a log
//
// A survey trusts only the store, because the cluster's catalog may be lost. Take chooses a state, and then
// lists the segments, which may be newer than the state:
//
//	a segment with             is
//	all three objects          used, even if the catalog shows it as unfinished
//	no manifest                ignored: its upload was interrupted, or its deletion has begun
//	a manifest, but not all    reported as lost
//
// Of a partition's segments, the one with the highest leader epoch, and then the highest offset, ends the
// head. Its leader epochs select the others, so the records that an unclean election has replaced stay
// out. The head begins after the records that were deleted on purpose, which the state, the start marks
// (starts.go) and the records of the grace period (retired.go) tell from lost ones.
//
// # Invariants
//
//   - A state is written after the objects that it names, and never changes.
//   - A cluster writes and prunes only in its own generation, so an empty successor cannot harm the states
//     from which it is about to be restored.
//   - Pruning keeps the newest states, and those that a deleted topic, a fork or a running repair needs. It
//     deletes no segment.
//   - Only an error that lies in an object becomes a loss in the report. Any other ends the survey, because
//     a partition cannot be restored a second time with more records.
package backup
