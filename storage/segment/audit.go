package segment

import (
	"encoding/binary"
	"errors"
	"hash/crc32"

	"sluice/protocol/record"
	"sluice/storage/batchscan"
	"sluice/storage/vfs"
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Fingerprint summarizes the index contents that readers trust without consulting the log: the
// whole transaction index, the size of the other two indexes and the largest timestamp. It reads
// no file. For a loaded segment it is valid after Check or Recover.
func (s *Segment) Fingerprint() uint32 {
	offsets, times := s.IndexBytes()
	b := make([]byte, 0, 40)
	for _, n := range []int64{offsets, times, s.lastTime.timestampMs, s.lastTime.relative, s.txns.entries.Load()} {
		b = binary.BigEndian.AppendUint64(b, uint64(n))
	}
	return crc32.Update(s.txns.sum, castagnoli, b)
}

// Audit is the result of reading every batch header of a segment.
type Audit struct {
	NextOffset  int64 // after the last readable batch
	UnreadBytes int64 // from the first unreadable batch to the end of the file
	Incomplete  bool  // the first unreadable batch extends past the end of the file
	// Largest is the largest timestamp of the readable batches.
	Largest TimestampOffset
}

// Audit calls visit with each batch header in order, without using the indexes. Control batches
// are passed whole, with a verified checksum. It stops at the first batch that is unreadable or
// that visit rejects.
func (s *Segment) Audit(visit func(header record.Batch) bool) (Audit, error) {
	size := s.size.Load()
	a := Audit{NextOffset: s.baseOffset, UnreadBytes: size, Largest: TimestampOffset{record.NoTimestamp, s.baseOffset}}
	if size == 0 {
		return a, nil
	}
	f, err := s.log.acquire()
	if err != nil {
		return a, err
	}
	defer s.log.release()
	sc := newScanner(f, 0, size)
	defer sc.free()
	for a.UnreadBytes > 0 {
		b, at, err := sc.next()
		if notBatch(err) {
			a.Incomplete = errors.Is(err, errEnd)
			break
		}
		if err != nil {
			return a, err
		}
		if b.IsControl() {
			b = make(record.Batch, min(at.Bytes, batchscan.MaxControlBytes))
			if err := vfs.ReadFull(f, b, at.Position); err != nil {
				return a, err
			}
		}
		if b.IsControl() && !b.ValidCRC() || at.BaseOffset < a.NextOffset || !s.fits(at.NextOffset-1) || !visit(b) {
			break
		}
		if t := b.MaxTimestamp(); t > a.Largest.TimestampMs {
			a.Largest = TimestampOffset{t, b.LastOffset()}
		}
		a.NextOffset, a.UnreadBytes = at.NextOffset, size-sc.position
	}
	return a, nil
}
