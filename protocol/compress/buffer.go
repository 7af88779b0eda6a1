package compress

import "sync"

// Buffer is memory borrowed from a pool.
type Buffer struct {
	B             []byte
	reservedBytes int64 // in the share for decompression, until Release
}

var buffers = sync.Pool{New: func() any { return new(Buffer) }}

// largeBytes is the most that a buffer may hold without measuring its content first.
const largeBytes = 8 << 20

// decoderSlack is the slack that a decoder may need past its output: the largest LZ4 block.
const decoderSlack = 4 << 20

// BorrowBuffer returns an empty buffer, to be used by appending to B.
func BorrowBuffer() *Buffer { return buffers.Get().(*Buffer) }

// Decompress decompresses into the buffer, and keeps the memory for that reserved until Release. The
// caller must not decompress anything else meanwhile. Above largeBytes it first measures the output.
func (b *Buffer) Decompress(c Codec, src []byte, maxBytes int) (err error) {
	need := needOf(c, src)
	if UnstreamedBytes(c, src) > largeBytes { // measuring would take as much memory as decompressing
		b.reserveInstead(need.decoderBytes)
		b.B, err = decompressReserved(b.B[:0], c, src, maxBytes)
		return err
	}
	b.reserveInstead(need.whole(min(maxBytes, largeBytes)))
	b.B, err = decompressReserved(b.B[:0], c, src, min(maxBytes, largeBytes))
	if err != ErrTooLarge || maxBytes <= largeBytes {
		return err
	}
	b.reserveInstead(0) // measuring makes its own reservation
	size, err := decompressedSize(c, src, maxBytes)
	if err != nil {
		return err
	}
	b.reserveInstead(need.decoderBytes + int64(size) + decoderSlack)
	if cap(b.B) < size+decoderSlack {
		b.B = make([]byte, 0, size+decoderSlack)
	}
	b.B, err = decompressReserved(b.B[:0], c, src, size)
	return err
}

// DecompressMeasured is Buffer.Decompress into the memory of buffer, for a caller that keeps the result.
func DecompressMeasured(buffer []byte, c Codec, src []byte, maxBytes int) ([]byte, error) {
	b := Buffer{B: buffer}
	defer b.reserveInstead(0)
	err := b.Decompress(c, src, maxBytes)
	return b.B, err
}

// reserveInstead releases first, because buffers that wait while they hold memory can deadlock.
func (b *Buffer) reserveInstead(bytes int64) {
	release(b.reservedBytes)
	reserve(bytes)
	b.reservedBytes = bytes
}

// decompressedSize measures the output of src in bounded memory. It fails as Decompress does.
func decompressedSize(c Codec, src []byte, maxBytes int) (int, error) {
	s, err := OpenStream(c, src, maxBytes)
	if err != nil {
		return 0, err
	}
	defer s.Close()
	if _, err = s.Discard(maxBytes + 1); s.total > maxBytes {
		err = ErrTooLarge
	}
	return s.total, err
}

// Release returns the buffer to the pool, unless it is very large. Neither it nor B may be used
// again.
func (b *Buffer) Release() {
	b.reserveInstead(0)
	if cap(b.B) > maxPooledBytes {
		return
	}
	b.B = b.B[:0]
	buffers.Put(b)
}
