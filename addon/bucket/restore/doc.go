// Package restore backs a cluster up to its object store, and rebuilds topics or the whole cluster from
// there (docs/operate/restore.md). It is the driver: package backup reads and writes the objects, plan
// decides what comes back, and logplan decides each step of one partition.
//
// A backup is one attempt to store the cluster's state (backup*.go). A restore is one run of a request.
// A repair is a restore that has been narrowed to what the cluster has lost, as `sluice recover` asks.
// Package backup defines the other terms.
//
// # What a restore brings back
//
//	of                          it brings back                            by
//	a tiered partition          the records up to its last whole segment  adopting the segments where they are
//	a partition with a copy     the committed records of the copy         loading them into the replicas
//	any other partition         no record                                 creating it
//	topics, users and schemas   what the state has                        the controller, and writes to _schemas
//	groups                      the state's offsets, fitted to the logs   commits
//
// A topic gets the ID that its objects have, so no segment moves. Records that had not been uploaded or
// copied are lost, and a transaction without its marker is aborted. The report names each loss. One that
// the store should have prevented is damage, and the restore then needs the operator's consent.
//
// # The phases of a restore
//
//  1. Survey the store and the cluster (survey.go). This changes nothing.
//  2. Decide, in plan.Make. A dry run, and a refusal because of damage, end here.
//  3. Become the store's writer (takeover.go), so that no other cluster deletes what comes back.
//  4. Carry out the plan, in the order of carryOut.
//  5. After a complete restore of the cluster, store its state, and mark its generation as restored.
//
// # The states of a partition
//
//	compared with the store, the best replica   the restore
//	has all its records                         adopts the segments that the catalog lacks, and is done
//	is behind, or has lost its log              takes the partition offline, fills the replicas, elects one
//	has other records at those offsets          refuses: the offsets mean other records now
//
// # Invariants
//
//   - A step is skipped if it has been done, so running an interrupted restore again completes it.
//   - A log changes only while its partition has no leader, so no producer takes the offsets that come back.
//   - A segment with a manifest stays as long as its records (package tier). A restore can therefore
//     adopt any segment that its survey has found, whatever the catalog and the leader do meanwhile.
//   - A cluster that has restored another's records deletes no segment until the operator confirms.
//   - A backup never follows a loss: its state keeps the groups, schemas and copies that the cluster has
//     lost, until they are back or the operator gives them up.
//
// A Service is safe for concurrent use. A broker runs one backup or one restore that changes something at
// a time.
package restore
