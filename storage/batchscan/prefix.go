package batchscan

import (
	"hash/crc32"
	"io"

	"sluice/protocol/record"
)

// MaxControlBytes limits a control batch, which is read whole. A damaged length must not decide
// how much is allocated.
const MaxControlBytes = 1 << 20

// Prefix reads the batches of a file up to the first invalid one, as recovery does. It knows nothing of the
// rest of the log, so a batch is valid if its CRC matches and its offsets are above those before it.
type Prefix struct {
	reader
	end        int64        // the position after the last valid batch, or the start
	nextOffset int64        // no further batch begins below it
	gap        int64        // the offsets that are missing before the last valid batch
	copied     record.Batch // the result of Next for a batch that does not lie within the buffer
}

// Prefix begins at position, with no batch below minOffset. The result is valid until the next call of
// a method of s.
func (s *Scanner) Prefix(file io.ReaderAt, position, size, minOffset int64) *Prefix {
	r := s.reader(Input{File: file, Size: size}, size, prefixBufferBytes)
	s.prefix = Prefix{reader: r, end: position, nextOffset: minOffset, copied: s.prefix.copied}
	return &s.prefix
}

// Next returns the next batch and its position: all of it if it is a control batch, and otherwise at least its
// header. The bytes are valid until the next call. They are nil at the end of the valid batches, and after an error.
func (p *Prefix) Next() (b record.Batch, position int64) {
	position = p.end
	if position+record.HeaderBytes > p.Size {
		return nil, 0
	}
	b = p.view(position, record.HeaderBytes)
	size, base, next, crc := record.SizeOf(b), b.BaseOffset(), b.NextOffset(), b.CRC()
	if p.flaw(b, position) != "" || base < p.nextOffset || next <= base || b.IsControl() && size > MaxControlBytes {
		return nil, 0
	}
	var sum uint32
	if size+record.HeaderBytes <= int64(len(b)) { // with the next header, so that Displaced does not refill the buffer
		b = b[:size]
		sum = crc32.Checksum(b[attributesAt:], castagnoli)
	} else {
		b = p.copyOut(b, position)
		sum = p.checksum(0, position+attributesAt, position+size)
	}
	if sum != crc || p.err != nil {
		return nil, 0
	}
	p.end, p.gap, p.nextOffset = position+size, base-p.nextOffset, next
	return b, position
}

// copyOut returns what Next must of the batch with a header, in bytes that no read overwrites.
func (p *Prefix) copyOut(header record.Batch, position int64) record.Batch {
	wanted := record.HeaderBytes
	if header.IsControl() {
		wanted = int(record.SizeOf(header))
	}
	p.copied = p.copied[:0]
	for len(p.copied) < wanted {
		rest := p.view(position+int64(len(p.copied)), 1)
		p.copied = append(p.copied, rest[:min(len(rest), wanted-len(p.copied))]...)
	}
	return p.copied
}

// Displaced reports whether the last batch has a wrong base offset, which the CRC does not cover: it
// leaves a gap, yet the next batch continues as if it had not. Check Err before acting on the result.
func (p *Prefix) Displaced() bool {
	if p.gap == 0 || p.end+record.HeaderBytes > p.Size {
		return false
	}
	next := record.Batch(p.view(p.end, record.HeaderBytes))
	return next.Magic() == record.CurrentMagic && next.BaseOffset() == p.nextOffset-p.gap
}

// End returns the position after the last valid batch.
func (p *Prefix) End() int64 { return p.end }

// Err returns the error of a failed read.
func (p *Prefix) Err() error { return p.err }
