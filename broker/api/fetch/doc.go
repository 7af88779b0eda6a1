// Package fetch serves Fetch, versions 0 to 18. Controllers serve it from version 4.
//
//	0   message sets, which are converted from batches (legacy.go)
//	4   isolation level, last stable offset and aborted transactions
//	5   log start offset
//	6   KAFKA_STORAGE_ERROR (older versions see NOT_LEADER_OR_FOLLOWER in its place)
//	7   incremental sessions (KIP-227)
//	9   current leader epoch (KIP-320)
//	10  zstd (older versions get it too, as in Kafka 4)
//	11  rack and preferred replica (KIP-392)
//	12  flexible; last fetched epoch and diverging epoch (KIP-595)
//	13  topic ids instead of names (KIP-516)
//	15  replica state (KIP-903)
//	16  current leader and its endpoint (KIP-951)
//	17  replica directory id (KIP-853)
//	18  high watermark of the fetcher (KIP-1166)
//
// Read fetch.go first, and then read.go, wait.go and encode.go, in the order of a request's steps.
//
// The response consists of encoded bytes and file ranges, so records are not copied while the
// descriptor budget lasts (partlog.Slice.Keep). It is immediate if min_bytes are available, a read
// failed, or max_wait_ms is 0. Otherwise the request is parked, and completes on the goroutine that
// advances a partition's high watermark.
//
// A follower reads to the log's end, because the high watermark waits for it. A consumer reads below
// the high watermark, so it sees no record that the next leader may lack. With read_committed it reads
// below the last stable offset, where every transaction has its outcome.
//
// Each partition is limited by its own max bytes and by the remainder of the request's, which
// fetch.max.bytes caps. The first batch is always returned whole. In a session, partitions that
// returned records move to the back.
//
// After a reset that keeps clients, a consumer skips the removed records (controls.go). Up to
// version 11, it gets the aborted transactions in the order in which it meets them (aborted.go).
// Up to that version, and in version 12 with read_committed, it also skips the batches without records
// on which consumers fail (empty.go, omit.go).
//
// Offloaded records come from the cache of tiered storage (remote.go). A follower gets
// OFFSET_MOVED_TO_TIERED_STORAGE for them.
//
// Differences from Apache Kafka: total session memory is limited, and beyond the limit clients get
// no session. A sessionless request does not wait if it has more than 1,000 unknown partitions, or
// there is no memory for the wait (wait.go).
package fetch
