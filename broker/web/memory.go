package web

// The memory of the bodies of requests.

import (
	"io"

	"sluice/internal/memory"
)

const (
	// smallBodyBytes of each body are part of connectionBytes, so large requests never crowd out small ones.
	smallBodyBytes = 8 << 10
	// bodyCopies is how often a body is in memory: as it was read, and decoded.
	bodyCopies = 2
)

// A MeteredBody reserves memory for a body as it arrives, so a client cannot reserve any by merely
// announcing a length. It fails instead of waiting: partly read bodies could wait for each other.
type MeteredBody struct {
	From io.Reader
	Pool *memory.Pool
	Busy error // the result of a Read for which Pool has no room

	readBytes, reservedBytes int64
}

func (b *MeteredBody) Read(p []byte) (int, error) {
	n, err := b.From.Read(p)
	b.readBytes += int64(n)
	more := (b.readBytes-smallBodyBytes)*bodyCopies - b.reservedBytes
	if more <= 0 {
		return n, err
	}
	if !b.Pool.TryReserve(more) {
		if b.Pool.Used() > b.reservedBytes {
			return 0, b.Busy
		}
		b.Pool.Charge(more) // a body that is larger than the pool could otherwise never be sent
	}
	b.reservedBytes += more
	return n, err
}

// Release returns the memory, once the request has been served.
func (b *MeteredBody) Release() {
	b.Pool.Release(b.reservedBytes)
	b.reservedBytes = 0
}
