package segment

import (
	"errors"
	"hash/crc32"
	"io"
	"sync"

	"sluice/protocol/record"
	"sluice/storage/vfs"
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// recoverBytes is the read buffer size for recovery.
const recoverBytes = 1 << 20

var recoverBuffers = sync.Pool{New: func() any { return new([recoverBytes]byte) }}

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
	buf := recoverBuffers.Get().(*[recoverBytes]byte)
	defer recoverBuffers.Put(buf)
	r := checker{file: f, limit: size, buf: buf[:], next: s.baseOffset}
	for {
		expected := r.next
		b, at, err := r.batch()
		if errors.Is(err, errEnd) {
			break
		}
		if err != nil {
			return 0, err
		}
		displaced, err := r.displaced(at, expected)
		if err != nil {
			return 0, err
		}
		if displaced || !s.fits(at.NextOffset-1) {
			r.position, r.next = at.Position, expected
			break
		}
		if err := s.index(b, at.Position, int(at.Bytes), indexIntervalBytes); err != nil {
			return 0, err
		}
		if err := visit(b); err != nil {
			return 0, err
		}
	}
	s.size.Store(r.position)
	s.nextOffset.Store(r.lastNext(s.baseOffset))
	s.reservation = s.reservation.found(size)
	if cut = size - r.position; cut > 0 {
		if err := beforeCut(f, r.position, size); err != nil {
			return 0, err
		}
		if err := f.Truncate(r.position); err != nil {
			return 0, err
		}
		if err := s.syncing.Sync(f); err != nil {
			return 0, err
		}
	}
	s.suspect.Store(false)
	if !s.offsets.written && !s.times.written {
		return cut, s.releaseReserved()
	}
	return cut, s.Finish()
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
		if at.Bytes > recoverBytes {
			return false, &record.Corrupt{Reason: "control batch is too large", Position: int(at.Position)}
		}
		b, err := load()
		if err != nil {
			return false, err
		}
		return f(b)
	})
}

// checker reads batches and validates them without decompressing.
type checker struct {
	file     io.ReaderAt
	position int64 // of the next batch
	limit    int64
	next     int64 // the smallest offset the next batch may have
	any      bool
	buf      []byte
	bufStart int64
	bufLen   int
}

// lastNext is the offset after the last good batch, or base if there was none.
func (c *checker) lastNext(base int64) int64 {
	if c.any {
		return c.next
	}
	return base
}

// batch returns the next valid batch, or errEnd. For a batch larger than the buffer it returns a
// prefix that includes the header.
func (c *checker) batch() (record.Batch, Location, error) {
	if c.position+record.HeaderBytes > c.limit {
		return nil, Location{}, errEnd
	}
	if err := c.fill(record.HeaderBytes); err != nil {
		return nil, Location{}, err
	}
	b := record.Batch(c.view())
	size := record.SizeOf(b)
	if b.Magic() != record.CurrentMagic || size < record.HeaderBytes || size > c.limit-c.position {
		return nil, Location{}, errEnd
	}
	if err := c.fill(min(size, int64(len(c.buf)))); err != nil {
		return nil, Location{}, err
	}
	b = record.Batch(c.view())
	if int64(len(b)) >= size {
		b = b[:size]
	}
	if b.LastOffsetDelta() < 0 || b.BaseOffset() < c.next || b.IsControl() && int64(len(b)) < size {
		return nil, Location{}, errEnd
	}
	sum, err := c.sum(b, size)
	if err != nil {
		return nil, Location{}, err
	}
	if sum != b.CRC() {
		return nil, Location{}, errEnd
	}
	at := Location{b.BaseOffset(), b.NextOffset(), c.position, size}
	c.position += size
	c.next, c.any = at.NextOffset, true
	return b, at, nil
}

// displaced reports whether the batch just read has a wrong base offset, which the checksum does
// not cover: it leaves a gap after expected, yet the next batch continues as if it had not.
func (c *checker) displaced(at Location, expected int64) (bool, error) {
	if at.BaseOffset == expected || c.position+record.HeaderBytes > c.limit {
		return false, nil
	}
	next := record.Batch(c.buf[min(c.position-c.bufStart, int64(c.bufLen)):c.bufLen])
	if len(next) < record.HeaderBytes {
		next = make(record.Batch, record.HeaderBytes)
		if err := vfs.ReadFull(c.file, next, c.position); err != nil {
			return false, err
		}
	}
	return next.Magic() == record.CurrentMagic && next.BaseOffset() == expected+at.NextOffset-at.BaseOffset, nil
}

// view returns the buffered bytes from the position on.
func (c *checker) view() []byte { return c.buf[c.position-c.bufStart : c.bufLen] }

// fill buffers n bytes from the position on. n must fit the buffer and stay within the limit.
func (c *checker) fill(n int64) error {
	if c.bufLen > 0 && c.position >= c.bufStart && c.position+n <= c.bufStart+int64(c.bufLen) {
		return nil
	}
	m := min(int64(len(c.buf)), c.limit-c.position)
	c.bufStart, c.bufLen = c.position, 0
	if err := vfs.ReadFull(c.file, c.buf[:m], c.position); err != nil {
		return err
	}
	c.bufLen = int(m)
	return nil
}

// sum computes the checksum of a batch with prefix b. It streams the rest, so that a corrupt size
// allocates nothing.
func (c *checker) sum(b record.Batch, size int64) (uint32, error) {
	const covered = 21 // the checksum covers all from the attributes on
	sum := crc32.Checksum(b[covered:], castagnoli)
	if int64(len(b)) == size {
		return sum, nil
	}
	piece := blocks.Get().(*[blockBytes]byte)
	defer blocks.Put(piece)
	for done := int64(len(b)); done < size; {
		p := piece[:min(blockBytes, size-done)]
		if err := vfs.ReadFull(c.file, p, c.position+done); err != nil {
			return 0, err
		}
		sum = crc32.Update(sum, castagnoli, p)
		done += int64(len(p))
	}
	return sum, nil
}
