package batchscan

import (
	"bytes"
	"io"
	"math"

	"sluice/protocol/record"
)

// Tail describes the bytes of a log file from its first invalid batch on.
type Tail struct {
	// Complete means that the file holds as many bytes as the invalid batch declares.
	Complete bool
	// NextHeader is the position of the next valid batch, or -1.
	NextHeader int64
	// Torn means that a crash during an append explains the invalid bytes: they end early, or a sector
	// among them was never written and reads as zeros.
	Torn bool
}

// Partial reports whether the tail is no more than an interrupted append leaves.
func (t Tail) Partial() bool { return !t.Complete && t.NextHeader < 0 }

// Tail examines a log file whose batch at position is invalid. nextOffset is the offset after the
// last valid batch. It fails only if the file cannot be read.
func (s *Scanner) Tail(file io.ReaderAt, position, size, nextOffset int64) (Tail, error) {
	r := s.reader(Input{File: file, Size: size}, size, bufferBytes)
	invalid, _, _ := r.headerAt(position)
	t := Tail{
		Complete:   position+record.HeaderBytes <= invalid.EndPosition && invalid.EndPosition <= size,
		NextHeader: r.anyBatchAfter(position, nextOffset),
	}
	end := size
	if t.NextHeader >= 0 {
		// The next header may begin in the lost sector: it still looks valid with zeros for its
		// base offset and the three high bytes of its length.
		end = (t.NextHeader + lengthAt + 3) / sectorBytes * sectorBytes
	}
	t.Torn = t.Partial() || r.hasZeroSector(position, end)
	if r.err != nil {
		return Tail{}, r.err
	}
	return t, nil
}

// anyBatchAfter returns the position of the first valid batch after the invalid one at start, or -1. It asks
// for less evidence than resync, because a batch that it missed would be truncated without a report.
//
// Ordinary data can resemble a header, so a candidate must also pass its checksum. To keep the work
// linear, once the checksums have covered four times the tail the next candidate is accepted as is.
func (r *reader) anyBatchAfter(start, minOffset int64) int64 {
	budget := 4 * (r.Size - start)
	for position := r.nextMagic(start + 1); position >= 0; position = r.nextMagic(position + 1) {
		h := record.Batch(r.view(position, record.HeaderBytes))
		size := record.SizeOf(h)
		fits := record.HeaderBytes <= size && size <= r.Size-position
		follows := minOffset <= h.BaseOffset() && h.BaseOffset()-minOffset <= math.MaxInt32
		if !fits || !follows || h.Count() < 0 || int64(h.Count()) > int64(h.LastOffsetDelta())+1 {
			continue
		}
		budget -= size
		if b, reason := r.batchAt(position); reason == "" && b.BaseOffset < b.NextOffset || budget < 0 {
			return position
		}
	}
	return -1
}

// nextMagic returns the first position at or after from where a header would have the right magic, or -1.
func (r *reader) nextMagic(from int64) int64 {
	for from+record.HeaderBytes <= r.Size && r.err == nil {
		window := r.view(from, record.HeaderBytes)
		magics := window[magicAt : len(window)-record.HeaderBytes+magicAt+1] // of the headers that the window has whole
		if i := bytes.IndexByte(magics, record.CurrentMagic); i >= 0 {
			return from + int64(i)
		}
		from += int64(len(magics))
	}
	return -1
}

const sectorBytes = 512

// hasZeroSector reports whether a sector has only zeros between two positions.
func (r *reader) hasZeroSector(from, to int64) bool {
	var zeros [sectorBytes]byte
	for from < to && r.err == nil {
		n := min(sectorBytes-from%sectorBytes, to-from)
		if bytes.Equal(r.view(from, n)[:n], zeros[:n]) {
			return true
		}
		from += n
	}
	return false
}
