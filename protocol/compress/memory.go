package compress

// A few kilobytes can take megabytes to decompress, and the scheduler interleaves any number of such
// batches. Each therefore reserves its memory in the process's share for decompression first.

import (
	"encoding/binary"
	"sync"
	"sync/atomic"
	"time"

	"github.com/klauspost/compress/s2"

	"sluice/internal/memory"
)

const (
	// smallOutputBytes is the largest output that needs no reservation. It takes far less than a time
	// slice to decode, so hardly more are in progress than there are cores.
	smallOutputBytes = 256 << 10
	// stallPatience is how long the share may be without a release before one waiter overdraws it. The
	// user of a kept stream can wait for anything, even for another decompression.
	stallPatience = 5 * time.Second

	gzipMaxRatio     = 1032
	gzipDecoderBytes = 64 << 10
)

// A need is what decompressing one input takes, as far as its headers tell.
type need struct {
	decoderBytes int64 // of a decoder and of the most that it yields at once
	outputBytes  int64
}

// streamed returns the bytes to reserve for a stream that discards its output.
func (n need) streamed() int64 {
	if n.outputBytes <= smallOutputBytes {
		return 0
	}
	return n.decoderBytes + 2*WindowBytes
}

// whole returns the bytes to reserve for keeping up to maxBytes of output, which is in memory twice while
// its buffer grows.
func (n need) whole(maxBytes int) int64 {
	if n.outputBytes <= smallOutputBytes {
		return 0
	}
	return n.decoderBytes + 2*min(n.outputBytes, int64(maxBytes))
}

// needOf reads only headers. For invalid input it may return any need, since the decoder rejects that.
func needOf(c Codec, src []byte) need {
	switch c {
	case Gzip:
		return gzipNeed(src)
	case Snappy:
		return snappyNeed(src)
	case Lz4:
		return lz4Need(src)
	case Zstd:
		return zstdNeed(src)
	}
	return need{}
}

func gzipNeed(src []byte) need {
	if len(src) < 4 {
		return need{}
	}
	declared, stored := int64(binary.LittleEndian.Uint32(src[len(src)-4:])), int64(len(src))
	return need{decoderBytes: gzipDecoderBytes, outputBytes: min(max(declared, stored), gzipMaxRatio*stored)}
}

func snappyNeed(src []byte) (n need) {
	add := func(block []byte) {
		if size, err := s2.DecodedLen(block); err == nil && size <= snappyMaxRatio*len(block) {
			n.decoderBytes = max(n.decoderBytes, int64(size))
			n.outputBytes += int64(size)
		}
	}
	if !isXerial(src) {
		add(src)
		return n
	}
	for len(src) > 4 {
		if isXerial(src) {
			src = src[xerialHeaderBytes:]
			continue
		}
		end := 4 + int64(binary.BigEndian.Uint32(src))
		if end > int64(len(src)) {
			break
		}
		add(src[4:end])
		src = src[end:]
	}
	return n
}

func lz4Need(src []byte) (n need) {
	frame, err := parseLz4Header(src)
	if err != nil {
		return need{}
	}
	for rest := frame.rest; len(rest) > 4; {
		size := int64(binary.LittleEndian.Uint32(rest) &^ lz4StoredBlock)
		end := 4 + size
		if frame.flags&lz4BlockChecksums != 0 {
			end += 4
		}
		if size == 0 || end > int64(len(rest)) {
			break
		}
		block := min(int64(frame.blockMax), lz4MaxRatio*size)
		n.decoderBytes = max(n.decoderBytes, block)
		n.outputBytes += block
		rest = rest[end:]
	}
	return n
}

func zstdNeed(src []byte) need {
	bound, window, err := zstdExtent(src)
	switch {
	case err != nil:
		return need{}
	case bound <= zstdWholeBytes || window > zstdStreamWindow:
		return need{decoderBytes: 2 * min(bound, zstdWholeMax), outputBytes: bound}
	}
	return need{decoderBytes: int64(window) + 16*zstdBlockBytes, outputBytes: bound}
}

// progress counts the releases and the overdrafts.
var progress atomic.Int64

// reserve waits for bytes of the share.
func reserve(bytes int64) {
	if bytes == 0 {
		return
	}
	pool := memory.DecompressionPool()
	if pool.TryReserve(bytes) {
		return
	}
	w := &waiter{pool: pool, bytes: bytes}
	w.asleep.Lock()
	w.claim = pool.Claim(bytes, w.wake)
	w.watchForStall()
	w.asleep.Lock() // until wake
}

func release(bytes int64) {
	if bytes > 0 {
		progress.Add(1)
		memory.DecompressionPool().Release(bytes)
	}
}

// A waiter sleeps on a mutex, because a channel must not be closed from another synctest bubble.
type waiter struct {
	pool   *memory.Pool
	bytes  int64
	claim  *memory.Claim
	asleep sync.Mutex
	awake  atomic.Bool // set once the waiter has its memory
}

func (w *waiter) wake() {
	w.awake.Store(true)
	w.asleep.Unlock()
}

func (w *waiter) watchForStall() {
	seen := progress.Load()
	time.AfterFunc(stallPatience, func() {
		if !w.awake.Load() && !w.overdrawIfStalled(seen) {
			w.watchForStall()
		}
	})
}

// overdrawIfStalled gives the waiter its memory if there has been no progress since seen. That counts as
// progress, so the other waiters go on waiting.
func (w *waiter) overdrawIfStalled(seen int64) bool {
	if !progress.CompareAndSwap(seen, seen+1) || !w.claim.Withdraw() {
		return false
	}
	w.pool.Charge(w.bytes)
	w.wake()
	return true
}
