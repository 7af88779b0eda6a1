package web

// The memory of connections and of the bodies of requests.

import (
	"io"
	"net"
	"net/http"

	"sluice/internal/base/memory"
)

const (
	// connectionBytes is the memory of a connection with TLS, its buffers and a small request.
	connectionBytes = 64 << 10
	// smallBodyBytes of each body are part of connectionBytes, so large requests never crowd out small ones.
	smallBodyBytes = 8 << 10
	// bodyCopies is how often a body is in memory: as it was read, and decoded.
	bodyCopies = 2
)

// chargeConnections extends a ConnState, which may be nil, to close the connections that exceed pool.
func chargeConnections(pool *memory.Pool, next func(net.Conn, http.ConnState)) func(net.Conn, http.ConnState) {
	return func(conn net.Conn, state http.ConnState) {
		switch state {
		case http.StateNew:
			if !pool.TryReserve(connectionBytes) {
				pool.Charge(connectionBytes) // a refused connection reaches StateClosed too
				_ = conn.Close()
			}
		case http.StateClosed, http.StateHijacked:
			pool.Release(connectionBytes)
		}
		if next != nil {
			next(conn, state)
		}
	}
}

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
