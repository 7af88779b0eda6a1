package segment

import (
	"bytes"
	"errors"
	"io"
	"math"

	"sluice/protocol/record"
	"sluice/storage/vfs"
)

// ScanValid calls visit for each batch of a log file from position on, as long as the checksums
// match and the offsets ascend from minOffset. It returns the position where it stopped, which is
// size for an intact file. visit receives at least the batch header.
func ScanValid(f io.ReaderAt, position, size, minOffset int64, visit func(header record.Batch, at Location) error) (int64, error) {
	buf := recoverBuffers.Get().(*[recoverBytes]byte)
	defer recoverBuffers.Put(buf)
	r := checker{file: f, position: position, limit: size, buf: buf[:], next: minOffset}
	for {
		b, at, err := r.batch()
		if errors.Is(err, errEnd) {
			return r.position, nil
		}
		if err == nil {
			err = visit(b, at)
		}
		if err != nil {
			return 0, err
		}
	}
}

// Tail describes the bytes of a log file from its first invalid batch on.
type Tail struct {
	// Complete means that the file holds as many bytes as the invalid batch declares.
	Complete bool
	// NextHeader is the position of the next valid batch, or -1.
	NextHeader int64
}

// Partial reports whether the tail is no more than an interrupted append leaves.
func (t Tail) Partial() bool { return !t.Complete && t.NextHeader < 0 }

// InspectTail examines a log file whose batch at position is invalid. nextOffset is the offset
// after the last valid batch.
//
// Ordinary data can resemble a header, so a candidate must also pass its checksum. To keep the work
// linear, once the checksums have covered four times the tail the next candidate is accepted as is.
func InspectTail(f io.ReaderAt, position, size, nextOffset int64) (Tail, error) {
	buf := recoverBuffers.Get().(*[recoverBytes]byte)
	defer recoverBuffers.Put(buf)
	t, budget := Tail{NextHeader: -1}, 4*(size-position)
	for start := position; start+record.HeaderBytes <= size; start += recoverBytes - record.HeaderBytes + 1 {
		window := buf[:min(recoverBytes, size-start)]
		if err := vfs.ReadFull(f, window, start); err != nil {
			return t, err
		}
		for at := start; len(window) >= record.HeaderBytes; at, window = at+1, window[1:] {
			b := record.Batch(window)
			switch n := record.SizeOf(b); {
			case n < record.HeaderBytes || n > size-at:
			case at == position:
				t.Complete = true
			case b.Magic() == record.CurrentMagic && b.BaseOffset() >= nextOffset && b.BaseOffset()-nextOffset <= math.MaxInt32 &&
				b.Count() >= 0 && int64(b.Count()) <= int64(b.LastOffsetDelta())+1:
				end, err := ScanValid(f, at, at+n, nextOffset, func(record.Batch, Location) error { return nil })
				if err != nil {
					return t, err
				}
				if budget -= n; end > at || budget < 0 {
					t.NextHeader = at
					return t, nil
				}
			}
		}
	}
	return t, nil
}

// Torn reports whether a crash during an append explains the invalid bytes at position: they
// end early, or a sector among them was never written and reads as zeros.
func (t Tail) Torn(f io.ReaderAt, position, size int64) (bool, error) {
	const sectorBytes = 512
	if t.Partial() {
		return true, nil
	}
	if t.NextHeader >= 0 {
		// The next header may begin in the lost sector: it still looks valid with zeros for its
		// base offset and the three high bytes of its length.
		size = (t.NextHeader + 8 + 3) / sectorBytes * sectorBytes
	}
	var sector, zeros [sectorBytes]byte
	for position < size {
		n := min(sectorBytes-position%sectorBytes, size-position)
		if err := vfs.ReadFull(f, sector[:n], position); err != nil {
			return false, err
		}
		if bytes.Equal(sector[:n], zeros[:n]) {
			return true, nil
		}
		position += n
	}
	return false, nil
}
