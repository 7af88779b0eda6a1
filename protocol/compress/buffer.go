package compress

import "sync"

// Buffer is memory borrowed from a pool.
type Buffer struct {
	B     []byte
	large bool // holds largeMu
}

var buffers = sync.Pool{New: func() any { return new(Buffer) }}

// largeBytes is the most that a buffer may hold without largeMu.
const largeBytes = 8 << 20

// decoderSlack is the slack that a decoder may need past its output: the largest LZ4 block.
const decoderSlack = 4 << 20

// largeMu allows one large buffer at a time, so that highly compressed batches cannot together
// exhaust memory.
var largeMu sync.Mutex

// BorrowBuffer returns an empty buffer, to be used by appending to B.
func BorrowBuffer() *Buffer { return buffers.Get().(*Buffer) }

// Decompress decompresses into the buffer. Above largeBytes it first measures the output, then
// waits until no other large buffer is in use.
func (b *Buffer) Decompress(c Codec, src []byte, maxBytes int) (err error) {
	b.B, err = Decompress(b.B[:0], c, src, min(maxBytes, largeBytes))
	if err != ErrTooLarge || maxBytes <= largeBytes {
		return err
	}
	size, err := decompressedSize(c, src, maxBytes)
	if err != nil {
		return err
	}
	largeMu.Lock()
	b.large = true
	b.B, err = Decompress(make([]byte, 0, size+decoderSlack), c, src, size)
	return err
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
	if b.large {
		b.B = nil
		largeMu.Unlock()
		return
	}
	if cap(b.B) > maxPooledBytes {
		return
	}
	b.B = b.B[:0]
	buffers.Put(b)
}
