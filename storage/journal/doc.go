// Package journal makes the appends to the logs of one log directory durable, with few syncs.
//
// A sync of each log for each request would cost as many syncs as the request has partitions. So a
// Syncer works in rounds. An append writes its segment as usual, tells its Log, and does not wait.
// A round takes all that has been appended. It syncs a log with many new bytes in place, and copies
// the new bytes of all others into one frame of the journal, which takes one synchronous write. How many
// bytes are many depends on the disk; see choice.go. After a crash, Replay writes the frames back to the
// segments before any log opens.
//
// A busy segment keeps its last small appends in a buffer, so even a killed process leaves files that
// lack acknowledged bytes. The frames have them, and each sync of a segment writes its buffer first.
//
// # The invariant
//
// Below Log.Synced, a log's batches and the names of their files survive a power failure: each
// byte is in a synced segment, or in a synced frame. Indexes, producer snapshots and leader epochs
// are not covered, because recovery rebuilds them from the batches.
//
// # Why nothing is lost
//
//   - Rounds may overlap, but they end in order, and only the end of a round raises Synced.
//   - A file of the journal is reused only after it is retired: all segments that it has bytes of
//     are synced in place, with their names, and only then are its frames made invalid.
//   - The sync of a file that was closed meanwhile can miss a failed write, so its bytes are read back.
//   - A new log needs no name to be durable: its first entry says which partition and segment to create.
//     The first bytes of each later segment are synced in place, with its name.
//   - A failed sync is final. The kernel may have dropped the pages and reports that only once, so
//     every later round fails too, and the journal stays for the next start.
//   - The journal only saves syncs. A round that cannot write its frame for lack of space, or
//     cannot read its bytes, syncs in place.
//
// # Why nothing comes back
//
//   - Any change of a segment other than an append follows Log.Release, which retires each file
//     that has bytes of that segment. A replay therefore writes only what the segment has, or would
//     have without the crash. It can be interrupted and repeated.
//   - A retirement gives the file a new random salt, which the frames of its earlier use lack. A
//     client cannot guess the salt, so no record passes for a frame.
//   - Another program that has run on the directory has changed logs without Release. Its start
//     removes the Witness, and a journal without its witness is never replayed.
//
// # Concurrency
//
// One mutex guards a Syncer and its Logs, and is never held during I/O. Rounds and retirements take
// no lock of a partition, so a partition may wait for them under its locks. An idle Syncer has no
// goroutine and no timer. A goroutine that waits for work that has not begun does that work itself, so
// Options.Background may run its argument much later, as a simulation does.
//
// docs/reference/formats/README.md has the format.
package journal
