package share

import (
	"cmp"
	"fmt"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/broker/backend"
	"sluice/broker/share/delivery"
	"sluice/protocol/record"
	"sluice/replication/partition"
)

// maxPooledBytes is the size of the largest buffer that is reused.
const maxPooledBytes = 4 << 20

// remoteWaitMs is how long a logReader waits for tiered storage. The download goes on after that, and
// the caller's retry finds it done.
const remoteWaitMs = 5000

var buffers = sync.Pool{New: func() any { return new([]byte) }}

func recycle(buffer *[]byte) {
	if buffer != nil && cap(*buffer) <= maxPooledBytes {
		buffers.Put(buffer)
	}
}

// logReader reads whole batches into memory, at ascending offsets. It may block on tiered storage.
type logReader struct {
	replica backend.Replica
	query   partition.ReadQuery // MaxBytes is the read-ahead
	buffer  *[]byte             // from the pool, until close
	ahead   []byte              // the part of buffer that batch has not returned; may end mid-batch
	end     int64               // of the log; no CRC covers the base offset of a batch
	aborted abortedTransactions // of the last read, under read_committed
}

func newLogReader(replica backend.Replica, q partition.ReadQuery) *logReader {
	q.WaitMs = remoteWaitMs
	return &logReader{replica: replica, query: q, buffer: buffers.Get().(*[]byte)}
}

func (r *logReader) close() { recycle(r.buffer) }

// buffered reports whether another batch has been read ahead.
func (r *logReader) buffered() bool {
	return len(r.ahead) >= record.HeaderBytes && record.SizeOf(r.ahead) <= int64(len(r.ahead))
}

// batch returns the first batch that ends at or after an offset. It is valid until the next call.
// At the end of the log the error is OFFSET_NOT_AVAILABLE.
func (r *logReader) batch(offset int64) (record.Batch, error) {
	for filled := false; ; {
		if !r.buffered() && !filled {
			if err := r.fill(offset); err != nil {
				return nil, err
			}
			filled = true
		}
		b, rest, err := record.Split(r.ahead)
		r.ahead = rest
		if err == nil && b.LastOffset() < offset {
			continue
		}
		if err != nil || !b.ValidCRC() || b.LastOffset() >= r.end {
			return nil, fmt.Errorf("batch at offset %d: %w", offset, kerr.CorruptMessage)
		}
		return b, nil
	}
}

func (r *logReader) fill(offset int64) error {
	r.query.Offset = offset
	_, slice, err := r.replica.Read(r.query)
	if err != nil || slice.Bytes == 0 {
		return cmp.Or[error](replicaError(err), kerr.OffsetNotAvailable)
	}
	defer slice.Close()
	r.end = slice.LogEndOffset
	r.aborted = nil
	if r.query.Isolation == partition.ReadCommitted && (slice.Remote() != nil || r.replica.HasAborted(offset)) {
		r.aborted, err = abortedIn(r.replica, &slice, offset)
		if err != nil {
			return err
		}
	}
	*r.buffer = slices.Grow((*r.buffer)[:0], int(slice.Bytes))[:slice.Bytes]
	if n, err := slice.File.ReadAt(*r.buffer, slice.Position); n < len(*r.buffer) {
		slice.ReadFailed()
		return fmt.Errorf("%w: %w", kerr.KafkaStorageError, err)
	}
	r.ahead = *r.buffer
	return nil
}

// records calls f with the data records of ascending ranges, and the index of each one's range,
// until f returns false.
func (r *logReader) records(ranges []delivery.Range, f func(int, record.Record) bool) error {
	for i, next := 0, int64(0); i < len(ranges); {
		next = max(next, ranges[i].First)
		if next > ranges[i].Last {
			i++
			continue
		}
		b, err := r.batch(next)
		if err != nil {
			return err
		}
		next = b.NextOffset()
		if b.IsControl() {
			continue
		}
		for rec, err := range b.Records(0) {
			for i < len(ranges) && ranges[i].Last < rec.Offset {
				i++
			}
			if err != nil || i == len(ranges) {
				return err
			}
			if rec.Offset < ranges[i].First {
				continue
			}
			more := f(i, rec)
			if !more {
				return nil
			}
		}
	}
	return nil
}
