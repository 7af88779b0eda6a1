package batchscan

import (
	"cmp"
	"errors"
	"hash/crc32"
	"io"

	"sluice/protocol/record"
)

const (
	bufferBytes = 128 << 10 // stays in the processor's cache between the read and the checksum
	// prefixBufferBytes is larger, because recovery reads whole files and so gains more from fewer system calls.
	prefixBufferBytes = 1 << 20

	// Positions in a batch header; package record draws the layout.
	lengthAt     = 8
	epochAt      = 12
	magicAt      = 16
	crcAt        = 17
	attributesAt = 21 // the CRC covers everything from here on
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// reader finds batches in a file. After a failed read, err is set and results are meaningless.
type reader struct {
	Input
	buffer []byte
	start  int64 // file position of buffer[0]
	err    error
	// wanted is the position from which batches are of no interest but for their first header. Reading
	// the next batch too could double the cost of a fetch.
	wanted  int64
	aheadTo int64 // how far a read may go beyond what it needs
}

// view returns at least n bytes from position on. They are valid until the next call.
func (r *reader) view(position, n int64) []byte {
	if position < r.start || position+n > r.start+int64(len(r.buffer)) {
		r.start, r.buffer = position, r.buffer[:min(int64(cap(r.buffer)), r.Size-position, max(n, r.aheadTo-position))]
		if read, err := r.File.ReadAt(r.buffer, position); read < len(r.buffer) {
			if err == nil || errors.Is(err, io.EOF) { // a caller could take io.EOF for a regular end
				err = io.ErrUnexpectedEOF
			}
			r.err = cmp.Or(r.err, err)
		}
	}
	return r.buffer[position-r.start:]
}

// checksum extends sum by the bytes from one position to another.
func (r *reader) checksum(sum uint32, from, to int64) uint32 {
	r.aheadTo = max(r.aheadTo, to+record.HeaderBytes)
	for from < to && r.err == nil {
		piece := r.view(from, 1)
		piece = piece[:min(int64(len(piece)), to-from)]
		sum = crc32.Update(sum, castagnoli, piece)
		from += int64(len(piece))
	}
	return sum
}

// headerAt decodes the header at position. reason is empty if the header is well-formed.
func (r *reader) headerAt(position int64) (b Batch, crc uint32, reason string) {
	if position+record.HeaderBytes > r.Size {
		return Batch{}, 0, "incomplete batch"
	}
	h := record.Batch(r.view(position, record.HeaderBytes))
	return Describe(h, position), h.CRC(), r.flaw(h, position)
}

// flaw says why the header at position is not well-formed, or is empty.
func (r *reader) flaw(h record.Batch, position int64) string {
	switch size := record.SizeOf(h); {
	case h.Magic() != record.CurrentMagic || size < record.HeaderBytes:
		return "invalid batch header"
	case position+size > r.Size:
		return "incomplete batch"
	}
	return ""
}

// batchAt is headerAt with a check of the CRC.
func (r *reader) batchAt(position int64) (b Batch, reason string) {
	b, crc, reason := r.headerAt(position)
	if reason == "" && position < r.wanted && r.checksum(0, position+attributesAt, b.EndPosition) != crc {
		reason = "CRC mismatch"
	}
	return b, reason
}

func (r *reader) inRange(b Batch, minOffset int64) bool {
	return minOffset <= b.BaseOffset && b.BaseOffset < b.NextOffset && b.NextOffset <= r.EndOffset
}

// boundary reports whether position looks like the start of a batch or is the end of the file.
func (r *reader) boundary(position, minOffset int64) bool {
	b, _, reason := r.headerAt(position)
	return position == r.Size || reason == "" && r.inRange(b, minOffset)
}

// resync returns the position of the first batch after the damaged one at start, or the file size.
//
// A record's value may itself contain batches, so the evidence is ranked: first the position at
// which the damaged batch's CRC matches (only its length or magic was wrong), then its declared
// length, and only then the first valid batch that another header follows.
func (r *reader) resync(start, minOffset int64) int64 {
	damaged, crc, _ := r.headerAt(start)
	limit := r.Size
	declared := damaged.EndPosition >= start+record.HeaderBytes && r.boundary(damaged.EndPosition, minOffset)
	if declared {
		limit = damaged.EndPosition
	}
	sum, summed := uint32(0), start+attributesAt
	guess := limit
	for position := start + 1; position <= limit && r.err == nil; position++ {
		if !r.boundary(position, minOffset) {
			continue
		}
		if position >= start+record.HeaderBytes {
			sum = r.checksum(sum, summed, position)
			summed = position
			if sum == crc {
				return position
			}
		}
		if !declared && position < guess && r.chained(position, minOffset) {
			guess, limit = position, min(limit, position+proofBytes)
		}
	}
	return guess
}

// proofBytes is how far resync searches for a CRC match beyond its first guess. It exceeds the
// default max.message.bytes.
const proofBytes = 2 << 20

// chained reports whether a valid batch at position ends at a boundary.
func (r *reader) chained(position, minOffset int64) bool {
	if b, _, _ := r.headerAt(position); !r.boundary(b.EndPosition, minOffset) {
		return false
	}
	_, reason := r.batchAt(position)
	return reason == ""
}
