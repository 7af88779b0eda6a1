package compress

import (
	"io"
	"sync"
)

// WindowBytes is the maximum size of a Stream.Peek.
const WindowBytes = 64 << 10

// Stream decompresses a batch incrementally in bounded memory.
type Stream struct {
	codec source
	name  Codec
	buf   []byte // decompressed and not discarded: buf[at:]
	at    int
	total int // decompressed so far
	max   int
	err   error // what ended the decompression; io.EOF if it was complete
	keeps bool  // callers may retain buffers, so they are not reused

	reservedBytes int64 // in the share for decompression, until Close
}

// streams pools Streams for their buffers: WindowBytes plus space for the decoder's output.
var streams = sync.Pool{New: func() any { return &Stream{buf: make([]byte, 0, 2*WindowBytes)} }}

// maxPooledBytes is the largest buffer that goes back to the pool.
const maxPooledBytes = 2 << 20

// OpenStream begins to decompress src. The stream fails with ErrTooLarge after maxBytes bytes.
// Close must be called.
func OpenStream(c Codec, src []byte, maxBytes int) (*Stream, error) {
	bytes := needOf(c, src).streamed()
	from, err := reserveAndOpen(c, src, bytes)
	if err != nil {
		return nil, err
	}
	s := streams.Get().(*Stream)
	*s = Stream{codec: from, name: c, buf: s.buf[:0], max: maxBytes, reservedBytes: bytes}
	return s, nil
}

// reserveAndOpen holds no memory if it fails.
func reserveAndOpen(c Codec, src []byte, bytes int64) (source, error) {
	reserve(bytes)
	from, err := openSource(c, src)
	if err != nil {
		release(bytes)
		return nil, decodeError(c, err)
	}
	return from, nil
}

// OpenKeptStream is OpenStream for callers that retain Peek's results, which may exceed
// WindowBytes. Unretained memory becomes garbage after the next Peek or Discard, so a large batch
// still streams.
func OpenKeptStream(c Codec, src []byte, maxBytes int) (*Stream, error) {
	bytes := needOf(c, src).whole(maxBytes) // one record may be all of it
	from, err := reserveAndOpen(c, src, bytes)
	if err != nil {
		return nil, err
	}
	chunk := min(4*len(src), WindowBytes) + minReadBytes
	return &Stream{codec: from, name: c, buf: make([]byte, 0, chunk), max: maxBytes, keeps: true, reservedBytes: bytes}, nil
}

// Peek returns the next n bytes, or fewer at the end. Unless the stream is from OpenKeptStream, n
// is at most WindowBytes and the bytes are valid until the next call. The error, ErrTooLarge or a
// *Corrupt, is sticky.
func (s *Stream) Peek(n int) ([]byte, error) {
	for len(s.buf)-s.at < n && s.err == nil {
		s.fill()
	}
	if s.err != nil && s.err != io.EOF {
		return nil, s.err
	}
	return s.buf[s.at:min(len(s.buf), s.at+n)], nil
}

// Buffered returns the decompressed bytes not yet discarded.
func (s *Stream) Buffered() []byte { return s.buf[s.at:] }

// Discard skips n bytes. It reports false if there are not as many.
func (s *Stream) Discard(n int) (bool, error) {
	for {
		skip := min(n, len(s.buf)-s.at)
		s.at += skip
		if n -= skip; n == 0 {
			return true, nil
		}
		if s.err == io.EOF {
			return false, nil
		}
		if s.err != nil {
			return false, s.err
		}
		s.fill()
	}
}

// fill appends more decompressed bytes to the buffer.
func (s *Stream) fill() {
	if s.keeps {
		s.buf = s.buf[s.at:]
	} else if s.at > 0 {
		s.buf = s.buf[:copy(s.buf, s.buf[s.at:])]
	}
	s.at = 0
	if cap(s.buf)-len(s.buf) < minReadBytes {
		s.buf = append(make([]byte, 0, max(WindowBytes, 2*len(s.buf))), s.buf...)
	}
	before := len(s.buf)
	var err error
	s.buf, err = s.codec.fill(s.buf)
	s.total += len(s.buf) - before
	switch {
	case s.total > s.max:
		s.err = ErrTooLarge
	case err == io.EOF:
		s.err = err
	case err != nil:
		s.err = decodeError(s.name, err)
	}
}

// Close releases pooled resources. It invalidates the stream and, unless it is from OpenKeptStream,
// Peek's results.
func (s *Stream) Close() {
	s.codec.close()
	s.codec = nil
	release(s.reservedBytes)
	if cap(s.buf) <= maxPooledBytes && !s.keeps {
		streams.Put(s)
	}
}
