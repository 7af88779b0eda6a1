package logcopy

// A copy has no transactions and no producers. It may end between a transaction's records and its marker,
// compaction may remove a marker before the next copy, and a new cluster's producers may have got the IDs
// of the old ones.

import (
	"cmp"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"iter"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/record"
)

// The layout of a batch's header (package record).
const (
	lengthFrom       = 12
	crcAt, crcFrom   = 17, 21
	transactionalBit = 0x10
)

type abortedTransaction = kmsg.FetchResponseTopicPartitionAbortedTransaction

// A committed is a batch as a copy holds it.
type committed struct {
	record.Batch
	// dense is set if compaction had removed nothing from the batch, nor between it and the one before.
	dense bool
}

// committedBatches yields the batches of a read_committed fetch from an offset. A marker or an aborted
// batch becomes an empty one, which keeps its offsets in the log.
func committedBatches(fetched []byte, aborted []abortedTransaction, offset int64) iter.Seq2[committed, error] {
	return func(yield func(committed, error) bool) {
		ahead := slices.SortedFunc(slices.Values(aborted), func(a, b abortedTransaction) int { return cmp.Compare(a.FirstOffset, b.FirstOffset) })
		aborting := map[record.ProducerID]bool{}
		for rest, from, next := fetched, int64(0), offset; ; {
			b, after, err := record.Split(rest)
			if corrupt, ok := errors.AsType[*record.Corrupt](err); ok && corrupt.Incomplete { // a response may end anywhere
				return
			}
			if err == nil {
				err = check(b, max(from, offset-int64(b.LastOffsetDelta()))) // the first batch may begin below the offset
			}
			if err != nil {
				yield(committed{}, err)
				return
			}
			for len(ahead) > 0 && ahead[0].FirstOffset <= b.LastOffset() {
				aborting[record.ProducerID(ahead[0].ProducerID)] = true
				ahead = ahead[1:]
			}
			hidden := b.IsControl() || b.IsTransactional() && aborting[b.ProducerID()]
			if b.IsControl() {
				delete(aborting, b.ProducerID())
			}
			dense := b.BaseOffset() == next && int64(b.Count()) == b.NextOffset()-b.BaseOffset()
			if !yield(committed{withoutProducer(b, hidden), dense}, nil) {
				return
			}
			rest, from, next = after, b.NextOffset(), b.NextOffset()
		}
	}
}

// withoutProducer returns a batch that belongs to no producer or transaction.
func withoutProducer(b record.Batch, empty bool) record.Batch {
	out := kmsg.RecordBatch{
		FirstOffset: b.BaseOffset(), PartitionLeaderEpoch: int32(b.LeaderEpoch()), LastOffsetDelta: b.LastOffsetDelta(),
		FirstTimestamp: record.NoTimestamp, MaxTimestamp: b.MaxTimestamp(),
	}
	if !empty {
		out.Attributes, out.FirstTimestamp = b.Attributes()&^transactionalBit, b.BaseTimestamp()
		out.NumRecords, out.Records = b.Count(), b[record.HeaderBytes:]
	}
	return encode(out)
}

// Placeholder returns an empty batch to stand for a part that is lost, so that later offsets keep their
// meaning. from is where the part before it ends.
func (p Part) Placeholder(from int64) []byte {
	from = max(from, p.EndOffset-math.MaxInt32)
	return encode(kmsg.RecordBatch{
		FirstOffset: from, PartitionLeaderEpoch: int32(p.LeaderEpoch), LastOffsetDelta: int32(p.EndOffset - 1 - from),
		FirstTimestamp: record.NoTimestamp, MaxTimestamp: p.MaxTimestampMs,
	})
}

func encode(b kmsg.RecordBatch) record.Batch {
	b.Magic, b.Length = record.CurrentMagic, int32(record.HeaderBytes+len(b.Records)-lengthFrom)
	b.ProducerID, b.ProducerEpoch, b.FirstSequence = int64(record.NoProducerID), int16(record.NoProducerEpoch), record.NoSequence
	out := b.AppendTo(make([]byte, 0, record.HeaderBytes+len(b.Records)))
	binary.BigEndian.PutUint32(out[crcAt:], crc32.Checksum(out[crcFrom:], castagnoli))
	return out
}
