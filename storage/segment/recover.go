package segment

import (
	"io"
	"sync"

	"sluice/protocol/record"
	"sluice/storage/batchscan"
	"sluice/storage/vfs"
)

// recoverers have larger buffers than the verifiers, which the reads of clients keep in memory.
var recoverers = sync.Pool{New: func() any { return new(batchscan.Scanner) }}

// Recover validates every batch, truncates at the first torn, corrupt or out-of-order one, and
// returns the bytes removed. It rebuilds the offset and time indexes and empties the transaction
// index for the caller to refill. visit gets each batch in order, in full for control batches and
// otherwise at least the header. An error from visit aborts recovery.
func (s *Segment) Recover(indexIntervalBytes int, visit func(header record.Batch) error) (cut int64, err error) {
	return s.RecoverWith(indexIntervalBytes, visit, func(vfs.File, int64, int64) error { return nil })
}

// RecoverWith is Recover, and calls beforeCut before it truncates the file from size to position.
func (s *Segment) RecoverWith(indexIntervalBytes int, visit func(header record.Batch) error, beforeCut func(f vfs.File, position, size int64) error) (cut int64, err error) {
	cut, err = s.RecoverActive(indexIntervalBytes, visit, beforeCut)
	if err != nil {
		return 0, err
	}
	return cut, s.Finish()
}

// RecoverActive is RecoverWith for the segment that takes the next append. If it had no index files
// yet, they are created when they are due, as for a new segment.
func (s *Segment) RecoverActive(indexIntervalBytes int, visit func(header record.Batch) error, beforeCut func(f vfs.File, position, size int64) error) (cut int64, err error) {
	s.rewindIndexes()
	if s.txns.written {
		if err := s.txns.create(); err != nil {
			return 0, err
		}
	}
	s.recent.Store(new(recentBatches))
	f, err := s.log.acquire()
	if err != nil {
		return 0, err
	}
	defer s.log.release()
	size, err := f.Size()
	if err != nil {
		return 0, err
	}
	end, nextOffset, err := s.reindex(f, size, indexIntervalBytes, visit)
	if err != nil {
		return 0, err
	}
	s.size.Store(end)
	s.nextOffset.Store(nextOffset)
	s.reservation = s.reservation.found(size, s.buffer.serves(size))
	if cut = size - end; cut > 0 {
		if err := beforeCut(f, end, size); err != nil {
			return 0, err
		}
		if err := f.Truncate(end); err != nil {
			return 0, err
		}
		if err := s.syncing.Sync(f); err != nil {
			return 0, err
		}
	}
	s.suspect.Store(false)
	if !s.offsets.written && !s.times.written {
		return cut, s.ReleaseReserved()
	}
	return cut, s.Finish()
}

// reindex indexes and visits the batches up to the first invalid one. It returns the position and the
// offset at which they end.
func (s *Segment) reindex(f vfs.File, size int64, indexIntervalBytes int, visit func(header record.Batch) error) (end, nextOffset int64, err error) {
	scanner := recoverers.Get().(*batchscan.Scanner)
	defer recoverers.Put(scanner)
	nextOffset = s.baseOffset
	valid := scanner.Prefix(f, 0, size, nextOffset)
	for {
		b, position := valid.Next()
		if b == nil || valid.Displaced() || valid.Err() != nil || !s.fits(b.LastOffset()) {
			return end, nextOffset, valid.Err()
		}
		if err := s.index(b, position, int(valid.End()-position), indexIntervalBytes); err != nil {
			return 0, 0, err
		}
		if err := visit(b); err != nil {
			return 0, 0, err
		}
		end, nextOffset = valid.End(), b.NextOffset()
	}
}

// Visit calls f for each batch that ends after offset, until f returns false. Unlike Recover, it
// does not validate them.
func (s *Segment) Visit(offset int64, f func(header record.Batch) (bool, error)) error {
	return s.eachFrom(offset, func(header record.Batch, at Location, load func() (record.Batch, error)) (bool, error) {
		if at.NextOffset <= offset {
			return true, nil
		}
		if !header.IsControl() {
			return f(header)
		}
		if at.Bytes > batchscan.MaxControlBytes {
			return false, &record.Corrupt{Reason: "control batch is too large", Position: int(at.Position)}
		}
		b, err := load()
		if err != nil {
			return false, err
		}
		return f(b)
	})
}

// ScanValid calls visit for each batch of a log file from position on, as long as the checksums
// match and the offsets ascend from minOffset. It returns the position where it stopped, which is
// size for an intact file. visit receives at least the batch header.
func ScanValid(f io.ReaderAt, position, size, minOffset int64, visit func(header record.Batch, at Location) error) (int64, error) {
	scanner := recoverers.Get().(*batchscan.Scanner)
	defer recoverers.Put(scanner)
	valid := scanner.Prefix(f, position, size, minOffset)
	for {
		b, at := valid.Next()
		if b == nil {
			return valid.End(), valid.Err()
		}
		if err := visit(b, Location{b.BaseOffset(), b.NextOffset(), at, valid.End() - at}); err != nil {
			return 0, err
		}
	}
}
