package fetch

// Compaction, a mirror, a restore and a repair leave batches without records. A consumer that takes its
// position from the records, as KafkaJS does, never passes a response that has only such batches. So its
// fetch begins after them, as if compaction had removed them. It also begins after a batch whose records
// from the fetch offset on were removed, which kafka-go would otherwise fetch for ever.

import (
	"math"
	"time"

	"sluice/broker/api/pipeline"
	"sluice/protocol/record"
	"sluice/replication/partition"
	"sluice/storage/partlog"
)

// firstFetchOfEveryBatch is the version from which a consumer can compare its own log with the leader's
// (KIP-595). A mirror does so, and needs the empty batches for it.
const firstFetchOfEveryBatch = 12

// skipsEmpty reports whether the fetch is spared the empty batches on which consumers fail.
func (f *fetchCall) skipsEmpty() bool {
	if replicaID(f.request) != ConsumerID {
		return false
	}
	// kafka-python sends that version, and crashes on an empty control batch if it reads committed
	// records. A mirror reads all records.
	if f.context.Version == firstFetchOfEveryBatch {
		return f.isolation == partition.ReadCommitted
	}
	return f.context.Version < firstFetchOfEveryBatch
}

// readPastEmpty replaces a slice that begins with batches without a record for the consumer by the
// slice after them.
func (f *fetchCall) readPastEmpty(part *fetchPart, q partition.ReadQuery) (err error) {
	q.LastFetchedEpoch = record.NoLeaderEpoch // that epoch may end below the new offset
	for {
		q.Offset = endOfEmptyBatches(&part.slice)
		if q.Offset <= part.slice.FetchOffset {
			return nil
		}
		part.slice.Close()
		part.result, part.slice, err = part.replica.Read(q)
		part.partition.ResumedAt = q.Offset
		if err != nil {
			return err
		}
		if part.slice.FirstBatchBytes == 0 && !part.result.Settled {
			// The log ends with a gap. Only an empty batch can move the position, and end a busy loop.
			part.bridge = record.EmptyBatch(q.Offset - 1)
			f.bytes += int64(len(part.bridge))
		}
	}
}

// isEmpty verifies the checksum, or a damaged header would make the consumer skip records silently.
func isEmpty(header record.Batch) bool { return header.Count() == 0 && header.ValidCRC() }

// endOfEmptyBatches returns the offset after the first batches of s that have no record from its fetch
// offset on. It reads nothing of an ordinary slice.
func endOfEmptyBatches(s *partlog.Slice) int64 {
	end := s.FetchOffset
	if s.FirstBatchBytes != record.HeaderBytes && !s.StartsInBatch {
		return end
	}
	for b := range headersOf(s) {
		startsIn := b.BaseOffset() < s.FetchOffset
		if !isEmpty(b) && (!startsIn || hasRecordsLeft(s, b)) {
			break
		}
		end = b.NextOffset()
	}
	return end
}

// hasRecordsLeft reports whether the first batch of s has a record from the fetch offset on. It is true
// for a batch that is cut off or damaged, which the consumer must not skip.
func hasRecordsLeft(s *partlog.Slice, header record.Batch) bool {
	if whole := int64(header.Count()) == header.NextOffset()-header.BaseOffset(); whole || s.Bytes < s.FirstBatchBytes {
		return true
	}
	b := make(record.Batch, s.FirstBatchBytes)
	if n, _ := s.File.ReadAt(b, s.Position); n < len(b) || !b.ValidCRC() {
		return true
	}
	_, found, err := b.FirstSince(math.MinInt64, s.FetchOffset)
	return found || err != nil
}

// firstFetchWithBridge leaves out kafka-python 2.0, which sends version 4 and raises an IndexError if a
// response has only an empty batch. Such a consumer moves on with the next record.
const firstFetchWithBridge = 5

// bridgeSkipped gives a consumer that gets no records one empty batch, which moves its position past the
// offsets that the read has skipped. Without it, a consumer that reads to the log end offset, as Kafka
// Streams does to restore a store, would wait for the next record.
func (part *fetchPart) bridgeSkipped(version int16) {
	if part.needsBridge(version) {
		part.bridge = record.EmptyBatch(part.partition.ResumedAt - 1)
	}
}

func (part *fetchPart) needsBridge(version int16) bool {
	atEnd := part.code == 0 && part.result.Settled && part.preferred == partition.NoBroker
	return version >= firstFetchWithBridge && part.partition.ResumedAt > 0 && atEnd
}

// maxWait returns how long to park the fetch. kafka-go goes back to offset 1 if a response with only an
// empty batch arrives before its deadline, which it has rounded down to get max_wait_ms.
func (f *fetchCall) maxWait() time.Duration {
	wait := pipeline.Milliseconds(f.request.MaxWaitMillis)
	for i := range f.parts.all {
		if f.parts.all[i].needsBridge(f.context.Version) {
			return wait + time.Millisecond
		}
	}
	return wait
}
