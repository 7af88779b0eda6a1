// Package produce serves Produce, versions 0 to 13.
//
//	0   message sets, which are converted to batches (validate.go)
//	3   record batches of format 2 only, transactional id
//	5   log start offset in the response
//	7   zstd
//	8   record errors and error message
//	9   flexible
//	10  current leader and its endpoint (KIP-951)
//	11  TRANSACTION_ABORTABLE (KIP-890)
//	12  partitions join a transaction with the first write (KIP-890, transaction version 2)
//	13  topic ids instead of names
//
// Read produce.go first, and then validate.go, wait.go and response.go, in the order of a request's steps.
//
// Each batch is validated on the connection's goroutine and appended under the partition's write
// lock. Pipelined requests share their writes (gather.go). The response waits for the disk
// and the followers, without blocking the connection's next request (wait.go). With acks=0
// there is no response, and an error closes the connection so that the client refreshes its metadata.
//
// An error or a lost response does not mean that the batch is not in the log. The client retries, and
// the log recognizes an idempotent producer's retry by its sequence; see package storage/producer.
//
// A transaction's first batch for a partition is verified with the coordinator, so that a marker will
// end it; see transactional.go.
//
// Differences from Apache Kafka:
//   - A batch is synced before it is acknowledged, and acks=1 waits for the ISR; see slow.go.
//   - A connection that outruns the disk is not read until the disk has caught up; see admit.go.
//   - Null records get INVALID_RECORD, like empty ones; Kafka never responds.
//   - A rejected write to an internal topic does not add the partition to the transaction.
//   - If the coordinator does not know a new partition yet, the error is retriable; Kafka may
//     return OPERATION_NOT_ATTEMPTED, which makes clients abort.
//   - A queue's dead letter or redriven record may exceed max.message.bytes; see oversize.go.
//   - A topic can require registered schemas; see schemas.go.
//   - No batch overtakes the first one of its producer; see order.go.
//   - Clients cannot write to __remote_log_metadata; see checkOwnTopic.
//
// KIPs: 98, 110, 360, 467, 516, 890, 951.
package produce
