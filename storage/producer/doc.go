// Package producer holds a partition's producer state: recent sequence numbers for duplicate
// detection, epochs for fencing, and open transactions.
//
// Prepare validates a batch without side effects, and Advance records it after the append. Callers
// serialize access to a Table; only LastStableOffset may run concurrently.
//
// # Why a retry is stored once
//
// A producer numbers its records for each partition, from 0 in each epoch, and a retry repeats the
// numbers. The table keeps a window of each producer's last WindowBatches batches. A batch in the
// window is a duplicate, and gets the offsets of the original. Any other batch must continue the
// sequence, so a retry that has left the window is refused, and not stored again.
//
// Every batch carries its producer, epoch and sequence. Followers and recovery apply the same
// batches as the leader did, so a new or restarted leader knows the sequences of its own log. A snapshot
// holds each window.
//
// # The states of a producer
//
//	state      the table has                   a client's batch is checked against
//	known      an entry                        the entry
//	noted      a note (notes.go)               the note if it is the next one, else as below
//	forgotten  shared bounds (forget.go)       the entry that Search rebuilds from the log
//	unknown    nothing: it is new or expired   no earlier batch; but see CheckStart and Expect
//
// A batch makes a producer known. Trim makes it noted or forgotten, to bound the memory. Expire and a
// marker of ResetID make it unknown. That limits the guarantee: a retry is stored again if its producer
// has become unknown, or if Search cannot reach the original, which Search reports. A forgotten
// producer's first batch is recognized only if the retry keeps its timestamp; see MayHaveForgotten.
//
// # Invariants
//
//   - A window holds batches of its entry's epoch only, in log order.
//   - A producer has at most one open transaction. Its first transactional batch opens it, and only
//     a marker ends it. CheckVerified refuses to open one for which no marker will come.
//   - A producer with an open transaction stays known. Its marker would otherwise end nothing, and
//     the last stable offset would never pass the transaction.
//   - The last stable offset passes a transaction only once its marker is below the high watermark.
package producer
