package transport

import (
	"math/bits"
	"sync"
	"sync/atomic"
)

// A response buffer is pooled if its size is in this range. Smaller ones fit the read buffer, and
// larger ones would hold much memory while they carry small responses.
const (
	minPooledBytes = 4 << 10
	maxPooledBytes = 16 << 20
)

var responseBuffers sync.Pool // of *[]byte

// newResponseBuffer returns n bytes with arbitrary content.
func newResponseBuffer(n int) *[]byte {
	b, ok := responseBuffers.Get().(*[]byte)
	if !ok || cap(*b) < n {
		b = new(make([]byte, 1<<bits.Len(uint(n-1))))
	}
	*b = (*b)[:n]
	return b
}

// A loan is the pooled buffer behind the response that a Client's caller is using.
type loan struct{ buffer atomic.Pointer[[]byte] }

// replace records b, which may be nil, and returns the previous buffer to the pool.
func (l *loan) replace(b *[]byte) {
	if previous := l.buffer.Swap(b); previous != nil {
		responseBuffers.Put(previous)
	}
}
