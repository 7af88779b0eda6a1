package api

// Compaction, a mirror, a restore and a repair leave batches without records. A consumer that takes its
// position from the records, as KafkaJS does, never passes a response that has only such batches. So its
// fetch begins after them, as if compaction had removed them.

import (
	"sluice/protocol/record"
	"sluice/replication/partition"
	"sluice/storage/partlog"
)

// firstFetchOfEveryBatch is the version from which a consumer can compare its own log with the leader's
// (KIP-595). A mirror does so, and needs the empty batches for it.
const firstFetchOfEveryBatch = 12

// readPastEmpty replaces a consumer's slice that begins with empty batches by the slice after them.
func (f *fetchCall) readPastEmpty(part *fetchPart, q partition.ReadQuery) {
	if f.context.Version >= firstFetchOfEveryBatch || replicaID(f.request) != consumer {
		return
	}
	for part.slice.FirstBatchBytes == record.HeaderBytes {
		q.Offset = endOfEmptyBatches(&part.slice)
		if q.Offset <= part.slice.FetchOffset {
			return // the first batch is cut off or damaged, and would be read again for ever
		}
		result, slice, err := part.replica.Read(q)
		bridged := result.Settled && f.context.Version >= firstFetchWithBridge
		if err != nil || slice.FirstBatchBytes == 0 && !bridged {
			return // only the empty batches can move the consumer's position now
		}
		part.slice.Close()
		part.result, part.slice = result, slice
		part.partition.ResumedAt = q.Offset
	}
}

// endOfEmptyBatches returns the offset after the intact empty batches with which s begins.
func endOfEmptyBatches(s *partlog.Slice) int64 {
	end := s.FetchOffset
	for b := range headersOf(s) {
		// Without the checksum, a damaged header would make the consumer skip records silently.
		if b.Count() > 0 || !b.ValidCRC() {
			break
		}
		end = b.NextOffset()
	}
	return end
}

// firstFetchWithBridge leaves out kafka-python 2.0, which sends version 4 and raises an IndexError if a
// response has only an empty batch. Such a consumer moves on with the next record.
const firstFetchWithBridge = 5

// bridgeSkipped gives a consumer that gets no records one empty batch, which moves its position past the
// offsets that the read has skipped. Without it, a consumer that reads to the log end offset, as Kafka
// Streams does to restore a store, would wait for the next record.
func (part *fetchPart) bridgeSkipped(version int16) {
	if version < firstFetchWithBridge {
		return
	}
	resumedAt := part.partition.ResumedAt
	if resumedAt > 0 && part.code == 0 && part.result.Settled && part.preferred == partition.NoBroker {
		part.bridge = record.EmptyBatch(resumedAt - 1)
	}
}
