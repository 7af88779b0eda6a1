package compress

import (
	"bytes"
	"errors"
	"io"
	"sync"

	"github.com/klauspost/compress/zstd"

	"sluice/internal/assert"
)

const (
	// zstdMaxWindow is the largest window allowed: 128 MiB, the default of the C and Java libraries.
	zstdMaxWindow = 128 << 20
	// zstdStreamWindow is the largest window for streaming, which allocates the whole window. Only
	// levels above 19 exceed it. Such frames are decoded in one shot, into memory
	// for all their blocks, up to zstdWholeMax.
	zstdStreamWindow = 8 << 20
	zstdWholeMax     = zstdMaxWindow // the library does not allow less than the window
	// zstdWholeBytes is the output size up to which one-shot decoding is used, as it is cheaper
	// than streaming.
	zstdWholeBytes = 4 << 20
	// zstdBlockBytes is the maximum size of a block.
	zstdBlockBytes = 128 << 10
)

var (
	errZstdPartial = errors.New("zstd: frame ends early")
	errZstdContent = errors.New("zstd: frame declares more than its blocks can hold")
)

// zstdExtent scans the frame and block headers in src without decoding. It returns an upper bound
// of the output size and the largest window.
func zstdExtent(src []byte) (bound int64, window uint64, err error) {
	for len(src) > 0 {
		var h zstd.Header
		if err := h.Decode(src); err != nil {
			return 0, 0, err
		}
		if h.Skippable {
			size := uint64(h.HeaderSize) + uint64(h.SkippableSize)
			if size > uint64(len(src)) {
				return 0, 0, errZstdPartial
			}
			src = src[size:]
			continue
		}
		w := h.WindowSize
		if h.SingleSegment {
			w = h.FrameContentSize
		}
		window = max(window, w)
		src = src[h.HeaderSize:]
		frame := int64(0)
		for last := false; !last; {
			if len(src) < 3 {
				return 0, 0, errZstdPartial
			}
			header := uint32(src[0]) | uint32(src[1])<<8 | uint32(src[2])<<16
			last = header&1 != 0
			stored := int(header >> 3)
			yields := stored
			switch header >> 1 & 3 {
			case 1: // one byte, repeated
				stored = 1
			case 2: // compressed
				yields = zstdBlockBytes
			}
			if stored > len(src)-3 {
				return 0, 0, errZstdPartial
			}
			src = src[3+stored:]
			frame += int64(min(yields, zstdBlockBytes))
		}
		if h.HasFCS && h.FrameContentSize > uint64(frame) {
			return 0, 0, errZstdContent
		}
		bound += frame
		if h.HasCheckSum {
			if len(src) < 4 {
				return 0, 0, errZstdPartial
			}
			src = src[4:]
		}
	}
	return bound, window, nil
}

// UnstreamedBytes returns the most output that even a Stream of src holds at once because of a large zstd
// window, or 0 if src has none. It reads only headers.
func UnstreamedBytes(c Codec, src []byte) int64 {
	if c != Zstd {
		return 0
	}
	bound, window, err := zstdExtent(src)
	if err != nil || window <= zstdStreamWindow {
		return 0
	}
	return bound
}

// zstdWhole pools the one-shot decoders.
var zstdWhole = sync.Pool{New: func() any {
	d, err := zstd.NewReader(nil, zstd.WithDecoderMaxMemory(zstdWholeMax), zstd.WithDecoderMaxWindow(zstdMaxWindow), zstd.WithDecoderConcurrency(1))
	assert.That(err == nil, "zstd decoder options: %v", err)
	return d
}}

func openZstd(src []byte) (source, error) {
	bound, window, err := zstdExtent(src)
	if err != nil {
		return nil, err
	}
	if window > zstdMaxWindow {
		return nil, zstd.ErrWindowSizeExceeded
	}
	if bound <= zstdWholeBytes || window > zstdStreamWindow {
		return &zstdWholeSource{src: src, bound: bound}, nil
	}
	z, _ := zstdSources.Get().(*zstdSource)
	if z == nil {
		d, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(zstdStreamWindow))
		if err != nil {
			return nil, err
		}
		z = &zstdSource{d: d}
	}
	z.in.Reset(src)
	if err := z.d.Reset(&z.in); err != nil {
		return nil, err
	}
	return z, nil
}

// zstdWholeSource decodes everything at its first use.
type zstdWholeSource struct {
	src   []byte
	bound int64 // of the output
}

func (z *zstdWholeSource) fill(dst []byte) ([]byte, error) {
	room := min(z.bound, 4*int64(len(z.src)))
	if z.bound > zstdWholeBytes { // growing step by step would keep three times the output in memory
		room = min(z.bound, zstdWholeMax) + 2*zstdBlockBytes
	}
	if int64(cap(dst)-len(dst)) < room { // unlike slices.Grow, make does not touch new pages
		dst = append(make([]byte, 0, len(dst)+int(room)), dst...)
	}
	d := zstdWhole.Get().(*zstd.Decoder)
	defer zstdWhole.Put(d)
	out, err := d.DecodeAll(z.src, dst)
	switch {
	case errors.Is(err, zstd.ErrDecoderSizeExceeded):
		return dst, ErrTooLarge
	case err != nil:
		return dst, err
	}
	return out, io.EOF
}

func (z *zstdWholeSource) close() {}

// zstdSource is a streaming decoder.
type zstdSource struct {
	in bytes.Reader
	d  *zstd.Decoder
}

var zstdSources sync.Pool // of *zstdSource

func (z *zstdSource) fill(dst []byte) ([]byte, error) {
	n, err := z.d.Read(dst[len(dst):cap(dst)])
	return dst[:len(dst)+n], err
}

func (z *zstdSource) close() {
	z.in.Reset(nil)
	if z.d.Reset(nil) == nil {
		zstdSources.Put(z)
	}
}

// zstdEncoders has one encoder per library level up to SpeedBestCompression. Higher ones are up to
// forty times slower, which would stall producers.
var zstdEncoders [zstd.SpeedBestCompression + 1]struct {
	once sync.Once
	e    *zstd.Encoder
	err  error
}

func zstdCompress(dst []byte, level int, src []byte) ([]byte, error) {
	speed := zstd.SpeedDefault
	if level != DefaultLevel {
		speed = min(zstd.EncoderLevelFromZstd(level), zstd.SpeedBestCompression)
	}
	slot := &zstdEncoders[speed]
	slot.once.Do(func() {
		slot.e, slot.err = zstd.NewWriter(nil,
			zstd.WithEncoderLevel(speed),
			zstd.WithWindowSize(zstdStreamWindow), // the size that the format asks all decoders to support
			zstd.WithEncoderCRC(false),            // the batch has one
			zstd.WithZeroFrames(true))
	})
	if slot.err != nil {
		return dst, slot.err
	}
	return slot.e.EncodeAll(src, dst), nil
}
