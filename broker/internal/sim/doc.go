// Package sim is a deterministic simulation of a cluster; all of it is in test files. It runs the
// production controllers, quorum, replicas, logs, fetch loops, request handlers and transaction
// state machine. It simulates the clock, the network, the disks (vfs.Mem) and the broker lifecycle.
//
// Everything runs on one goroutine from one seed, so a seed reproduces its run exactly.
// history_test.go holds the invariants, and testdata/seeds the seeds that have found bugs.
package sim
