package record

import (
	"cmp"
	"errors"

	"sluice/protocol/compress"
)

// compressed validates compressed records without rewriting them. Memory is bounded by the
// decompressor's window.
func (w *walk) compressed() *Invalid {
	if w.maxWhole() < maxWholeBytes && compress.UnstreamedBytes(w.batch.Codec(), w.batch.payload()) > int64(w.maxWhole()) {
		return invalid(KindInvalidRecord, "record batch needs more memory than the broker has for it; use a zstd level below 20")
	}
	stream, err := compress.OpenStream(w.batch.Codec(), w.batch.payload(), w.maxDecompressed())
	if err != nil {
		return w.undecodable(err)
	}
	defer stream.Close()
	for left := w.batch.Count(); left > 0; left-- {
		seen, refused := w.buffered(stream, left)
		if left -= seen; refused == nil && left > 0 {
			refused = w.streamed(stream)
		}
		if refused != nil {
			return refused
		}
	}
	left, err := stream.Peek(1)
	if err != nil {
		return w.undecodable(err)
	}
	if len(left) > 0 {
		return w.malformed(faultRemaining)
	}
	return nil
}

// buffered validates up to most records that are already decompressed and suit scanFast.
func (w *walk) buffered(stream *compress.Stream, most int32) (seen int32, refused *Invalid) {
	window, at := stream.Buffered(), 0
	for seen < most {
		next, timestampDelta, offsetDelta, hasKey, ok := scanFast(window, at)
		if !ok || w.maxRecord > 0 && next-at > w.maxRecord {
			break
		}
		w.record(timestampDelta, offsetDelta, hasKey)
		at = next
		seen++
	}
	if _, err := stream.Discard(at); err != nil {
		return seen, w.undecodable(err)
	}
	return seen, nil
}

// streamed checks the next record of a stream.
func (w *walk) streamed(stream *compress.Stream) *Invalid {
	length, n, refused := w.recordLength(stream)
	if refused != nil {
		return refused
	}
	if n+length > compress.WindowBytes {
		return w.streamedLarge(stream, n, length)
	}
	window, err := stream.Peek(n + length)
	if err != nil {
		return w.undecodable(err)
	}
	s, fault := scan(window, 0)
	if fault != "" {
		return w.malformed(fault)
	}
	w.record(s.timestampDelta, s.offsetDelta, s.hasKey)
	_, err = stream.Discard(s.next)
	if err != nil {
		return w.undecodable(err)
	}
	return nil
}

// recordLength peeks at the next record's length prefix and returns its value and size.
func (w *walk) recordLength(stream *compress.Stream) (length, n int, refused *Invalid) {
	head := stream.Buffered()
	if len(head) < maxVarintBytes {
		var err error
		head, err = stream.Peek(maxVarintBytes)
		if err != nil {
			return 0, 0, w.undecodable(err)
		}
	}
	v, n := varint(head, 0)
	switch {
	case n < 0:
		return 0, 0, w.malformed(faultLength)
	case v < 0:
		return 0, 0, w.malformed(faultNegative)
	case w.maxRecord > 0 && int(v) > w.maxRecord:
		return 0, 0, w.recordTooLarge(int(v))
	}
	return int(v), n, nil
}

const (
	maxVarintBytes  = 5
	maxVarlongBytes = 10
)

// streamedLarge checks a record that is larger than the window: field by field, keys and values skipped.
func (w *walk) streamedLarge(stream *compress.Stream, n, length int) *Invalid {
	f := fields{stream: stream, left: n + length}
	f.skip(n + 1) // length, attributes
	timestampDelta := f.varlong()
	offsetDelta := f.varint()
	keyLen := f.varint()
	f.skip(int(keyLen))
	f.skip(int(f.varint()))
	headers := f.varint()
	if headers < 0 || int(headers) > f.left {
		f.fail(faultHeaders)
	}
	for ; headers > 0 && f.fault == "" && f.err == nil; headers-- {
		key := f.varint()
		if key < 0 {
			f.fail(faultHeaderKey)
		}
		f.skip(int(key))
		f.skip(int(f.varint()))
	}
	switch {
	case f.err != nil:
		return w.undecodable(f.err)
	case f.fault != "":
		return w.malformed(f.fault)
	case f.left != 0:
		return w.malformed(faultLeftOver)
	}
	w.record(timestampDelta, offsetDelta, keyLen >= 0)
	return nil
}

// fields reads the fields of one record off a stream. After the first fault it yields zeros.
type fields struct {
	stream *compress.Stream
	left   int // bytes of the record
	fault  string
	err    error
}

func (f *fields) fail(fault string) {
	if f.fault == "" {
		f.fault = fault
	}
}

// skip discards n bytes. A negative n discards none.
func (f *fields) skip(n int) {
	if n <= 0 || f.fault != "" || f.err != nil {
		return
	}
	if n > f.left {
		f.fail(faultFields)
		return
	}
	f.left -= n
	ok, err := f.stream.Discard(n)
	f.err = err
	if err == nil && !ok {
		f.fail(faultBeyondBatch)
	}
}

func (f *fields) peek(n int) []byte {
	if f.fault != "" || f.err != nil {
		return nil
	}
	b, err := f.stream.Peek(min(n, f.left))
	f.err = err
	return b
}

func (f *fields) varint() int32 {
	v, n := varint(f.peek(maxVarintBytes), 0)
	if n < 0 {
		f.fail(faultFields)
		return 0
	}
	f.skip(n)
	return v
}

func (f *fields) varlong() int64 {
	v, n := varlong(f.peek(maxVarlongBytes), 0)
	if n < 0 {
		f.fail(faultFields)
		return 0
	}
	f.skip(n)
	return v
}

// maxDecompressed is the limit for the whole batch.
func (w *walk) maxDecompressed() int {
	limit := DefaultMaxDecompressedBytes
	if w.rules.MaxDecompressedBytes > 0 {
		limit = w.rules.MaxDecompressedBytes
	}
	if w.rules.Compacted {
		limit = min(limit, w.maxWhole())
	}
	return limit
}

// maxWhole is the limit for a batch that has to be in memory at once.
func (w *walk) maxWhole() int {
	return min(cmp.Or(w.rules.MaxWholeBytes, maxWholeBytes), maxWholeBytes)
}

// undecodable converts a decompression error to an *Invalid.
func (w *walk) undecodable(err error) *Invalid {
	if errors.Is(err, compress.ErrTooLarge) {
		return invalid(KindInvalidRecord, "record batch decompresses to more than is allowed")
	}
	return invalid(KindUnreadable, "record batch does not decompress: %v", err)
}
