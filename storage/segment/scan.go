package segment

import (
	"errors"
	"io"
	"sync"

	"sluice/protocol/record"
	"sluice/storage/vfs"
)

// scanner iterates over the batch headers in a file range. It buffers, so one read covers several
// small batches.
type scanner struct {
	file     io.ReaderAt
	position int64 // of the next batch
	limit    int64
	bufStart int64 // position of buf's first byte
	bufLen   int
	buf      [scanBytes]byte
}

const scanBytes = 8192

var scanners = sync.Pool{New: func() any { return new(scanner) }}

// errEnd means that the scanner has reached its limit, or that the next batch extends past it.
var errEnd = errors.New("end of the scanned range")

func newScanner(file io.ReaderAt, position, limit int64) *scanner {
	s := scanners.Get().(*scanner)
	s.file, s.position, s.limit, s.bufLen = file, position, limit, 0
	return s
}

func (s *scanner) free() {
	s.file = nil
	scanners.Put(s)
}

// next returns the next batch's location and its header, valid until the next call. The error is
// errEnd, a *record.Corrupt with the file position, or an I/O error.
func (s *scanner) next() (header record.Batch, at Location, err error) {
	if s.position+record.HeaderBytes > s.limit {
		return nil, Location{}, errEnd
	}
	start := s.position - s.bufStart
	if s.bufLen == 0 || start < 0 || start+record.HeaderBytes > int64(s.bufLen) {
		n := min(scanBytes, s.limit-s.position)
		if err := vfs.ReadFull(s.file, s.buf[:n], s.position); err != nil {
			s.bufLen = 0
			return nil, Location{}, err
		}
		s.bufStart, s.bufLen, start = s.position, int(n), 0
	}
	b := record.Batch(s.buf[start : start+record.HeaderBytes])
	size := record.SizeOf(b)
	if b.Magic() != record.CurrentMagic || size < record.HeaderBytes {
		return nil, Location{}, &record.Corrupt{Reason: "unknown batch format", Position: int(s.position)}
	}
	if b.LastOffsetDelta() < 0 {
		return nil, Location{}, &record.Corrupt{Reason: "last offset is below the base offset", Position: int(s.position)}
	}
	if size > s.limit-s.position {
		return nil, Location{}, errEnd
	}
	at = Location{b.BaseOffset(), b.NextOffset(), s.position, size}
	s.position += size
	return b, at, nil
}
