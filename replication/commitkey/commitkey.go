// Package commitkey names the purgatory key on which a write waits for its commit.
//
// A replica's serial is the key of all its changes. If writes waited on that, each append would
// check all of them, and thousands can wait behind a follower that has stopped.
package commitkey

// Of returns the key that changes only with the high watermark and the role of the replica with a
// serial. It is above every serial, and below the keys of share partitions and watchers.
func Of(serial uint64) uint64 { return serial | 1<<62 }

// Synced is the key that changes after each round of syncs. A request waits on it once, and not for
// each of its partitions. No replica has the serial 0.
const Synced uint64 = 1 << 62
