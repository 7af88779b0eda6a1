// Package compress implements the four record batch codecs, with output bounded against hostile
// input.
//
// Encoders and decoders are large, so this is the one protocol package that keeps pools. Its
// functions are safe for concurrent use; a Stream or Buffer belongs to one goroutine. A large
// decompression waits until the process has memory for it.
package compress

import (
	"errors"
	"fmt"
	"io"
	"slices"
)

// Codec is a batch's compression type, as stored in bits 0 to 2 of its attributes.
type Codec int8

// The codecs of message format 2.
const (
	None Codec = iota
	Gzip
	Snappy
	Lz4
	Zstd
)

// Valid reports whether c is a known codec. The attribute bits can also hold 5, 6 and 7.
func (c Codec) Valid() bool { return c >= None && c <= Zstd }

// String gives the name used in configs and by Kafka's tools.
func (c Codec) String() string {
	switch c {
	case None:
		return "none"
	case Gzip:
		return "gzip"
	case Snappy:
		return "snappy"
	case Lz4:
		return "lz4"
	case Zstd:
		return "zstd"
	}
	return fmt.Sprintf("unknown(%d)", int8(c))
}

var (
	// ErrTooLarge means that the output would exceed the caller's limit.
	ErrTooLarge = errors.New("decompressed data exceeds the cap")
	// ErrUnknownCodec means that the codec is not valid.
	ErrUnknownCodec = errors.New("unknown compression codec")
)

// Corrupt means that the input is invalid for the codec.
type Corrupt struct {
	Codec Codec
	Err   error
}

func (c *Corrupt) Error() string { return fmt.Sprintf("%s: corrupt data: %v", c.Codec, c.Err) }
func (c *Corrupt) Unwrap() error { return c.Err }

// Decompress appends the decompressed src to dst, which may be nil. It returns dst unchanged with
// ErrTooLarge above maxBytes, or *Corrupt for invalid input.
//
// Declared sizes are not trusted. Memory grows with the actual output and exceeds the cap only
// slightly, or by up to 128 MiB for zstd windows above 8 MiB.
func Decompress(dst []byte, c Codec, src []byte, maxBytes int) ([]byte, error) {
	bytes := needOf(c, src).whole(maxBytes)
	reserve(bytes)
	defer release(bytes)
	return decompressReserved(dst, c, src, maxBytes)
}

// decompressReserved is Decompress for a caller that has reserved the memory.
func decompressReserved(dst []byte, c Codec, src []byte, maxBytes int) ([]byte, error) {
	if c == None {
		if len(src) > maxBytes {
			return dst, ErrTooLarge
		}
		return append(dst, src...), nil
	}
	out, err := drain(dst, c, src, maxBytes)
	if err != nil {
		return dst, decodeError(c, err)
	}
	return out, nil
}

// drain decompresses all of src through the codec's source.
func drain(dst []byte, c Codec, src []byte, maxBytes int) ([]byte, error) {
	from, err := openSource(c, src)
	if err != nil {
		return dst, err
	}
	defer from.close()
	start := len(dst)
	for {
		if cap(dst)-len(dst) < minReadBytes {
			dst = slices.Grow(dst, max(minReadBytes, len(dst)-start))
		}
		dst, err = from.fill(dst)
		if err == io.EOF {
			err = nil
			if len(dst)-start > maxBytes {
				err = ErrTooLarge
			}
			return dst, err
		}
		if err == nil && len(dst)-start > maxBytes {
			err = ErrTooLarge
		}
		if err != nil {
			return dst, err
		}
	}
}

// decodeError wraps what a decoder reports.
func decodeError(c Codec, err error) error {
	if err == ErrTooLarge || err == ErrUnknownCodec {
		return err
	}
	if err == io.EOF {
		err = io.ErrUnexpectedEOF
	}
	return &Corrupt{Codec: c, Err: err}
}

// minReadBytes is the minimum spare capacity offered to a streaming decoder.
const minReadBytes = 4 << 10

// source yields decompressed bytes incrementally.
type source interface {
	// fill appends zero or more decompressed bytes to dst, which has at least minReadBytes of spare
	// capacity. Block decoders grow dst as needed. io.EOF may accompany the last bytes.
	fill(dst []byte) ([]byte, error)
	// close releases pooled resources. The source must not be used again.
	close()
}

func openSource(c Codec, src []byte) (source, error) {
	switch c {
	case Gzip:
		return openGzip(src)
	case Snappy:
		return openSnappy(src), nil
	case Lz4:
		return openLz4(src)
	case Zstd:
		return openZstd(src)
	}
	return nil, ErrUnknownCodec
}

// Compress appends src in compressed form to dst and returns it. level has Kafka's meaning and
// range for the codec (gzip 1 to 9 or -1, lz4 1 to 17, zstd -131072 to 22); DefaultLevel stands for
// Kafka's default. Every Kafka client can read the result.
func Compress(dst []byte, c Codec, level int, src []byte) ([]byte, error) {
	switch c {
	case None:
		return append(dst, src...), nil
	case Gzip:
		return gzipCompress(dst, level, src)
	case Snappy:
		return snappyCompress(dst, src), nil
	case Lz4:
		return lz4Compress(dst, level, src)
	case Zstd:
		return zstdCompress(dst, level, src)
	}
	return dst, ErrUnknownCodec
}

// DefaultLevel selects the codec's default compression level, which is gzip 6, lz4 9 and zstd 3.
const DefaultLevel = 0
