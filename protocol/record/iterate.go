package record

import (
	"fmt"
	"iter"

	"sluice/protocol/compress"
)

// Header is one header of a record. Keys may repeat.
type Header struct {
	Key   string
	Value []byte // nil = null
}

// Record is one decoded record.
type Record struct {
	Offset      int64
	TimestampMs int64  // ms since 1970, or NoTimestamp
	Key         []byte // nil = null
	Value       []byte // nil = null, a tombstone where the topic is compacted
	Headers     []Header
}

// Records decodes the records in order, with absolute offsets and timestamps. It does not check the
// CRC. Keys, values and headers alias the batch or decompressed memory, which is never reused and
// is freed unless the caller retains it.
//
// maxDecompressedBytes limits the decompressed size. DefaultMaxDecompressedBytes applies if it is
// not positive or is larger. An error ends the sequence. It is a *Corrupt, or wraps
// compress.ErrTooLarge, compress.ErrUnknownCodec or a *compress.Corrupt.
func (b Batch) Records(maxDecompressedBytes int) iter.Seq2[Record, error] {
	if b.Codec() == compress.None {
		return b.plainRecords
	}
	if maxDecompressedBytes <= 0 {
		maxDecompressedBytes = DefaultMaxDecompressedBytes
	}
	maxDecompressedBytes = min(maxDecompressedBytes, DefaultMaxDecompressedBytes)
	return func(yield func(Record, error) bool) { b.compressedRecords(maxDecompressedBytes, yield) }
}

func (b Batch) plainRecords(yield func(Record, error) bool) {
	payload := b.payload()
	at := 0
	for range b.Count() {
		s, fault := scan(payload, at)
		if fault != "" {
			yield(Record{}, &Corrupt{Reason: fault, Position: HeaderBytes + at})
			return
		}
		at = s.next
		var r Record
		b.resolve(&s, payload, &r)
		if !yield(r, nil) {
			return
		}
	}
	if at != len(payload) {
		yield(Record{}, &Corrupt{Reason: faultRemaining, Position: HeaderBytes + at})
	}
}

func (b Batch) compressedRecords(maxBytes int, yield func(Record, error) bool) {
	fail := func(err error) {
		yield(Record{}, fmt.Errorf("records of the batch at offset %d: %w", b.BaseOffset(), err))
	}
	count := b.Count()
	if count == 0 && len(b.payload()) == 0 {
		return
	}
	stream, err := compress.OpenKeptStream(b.Codec(), b.payload(), maxBytes)
	if err != nil {
		fail(err)
		return
	}
	defer stream.Close()
	for range count {
		head, err := stream.Peek(maxVarintBytes)
		if err != nil {
			fail(err)
			return
		}
		// scan reports an invalid length.
		if length, n := varint(head, 0); n > 0 && length > 0 {
			head, err = stream.Peek(n + int(length))
			if err != nil {
				fail(err)
				return
			}
		}
		s, fault := scan(head, 0)
		if fault != "" {
			fail(&Corrupt{Reason: fault, Position: HeaderBytes})
			return
		}
		var r Record
		b.resolve(&s, head, &r)
		if _, err := stream.Discard(s.next); err != nil {
			fail(err)
			return
		}
		if !yield(r, nil) {
			return
		}
	}
	left, err := stream.Peek(1)
	if err != nil {
		fail(err)
	} else if len(left) > 0 {
		fail(&Corrupt{Reason: faultRemaining, Position: HeaderBytes})
	}
}

// resolve gives the record that was scanned in payload its offset and timestamp.
func (b Batch) resolve(s *scanned, payload []byte, r *Record) {
	s.decode(payload, r)
	r.Offset = b.BaseOffset() + int64(s.offsetDelta)
	r.TimestampMs = b.BaseTimestamp() + s.timestampDelta
	if b.TimestampType() == LogAppendTime {
		r.TimestampMs = b.MaxTimestamp()
	}
}
