package server

import (
	"math/bits"
	"sync"
	"sync/atomic"
	"weak"
)

// Buffer is a byte slice from a pool of size classes.
type Buffer struct {
	B []byte
}

const (
	smallestClass = 9  // 512 bytes
	largestClass  = 27 // 128 MiB, for the largest frame; larger buffers are left to the garbage collector
)

var pools [largestClass - smallestClass]sync.Pool // for all classes but the largest

// lastLargest is the free buffer of the largest class, unless the garbage collector has taken it. A
// sync.Pool can miss a buffer that it keeps alive, and a node of 256 MiB cannot hold two of these.
var lastLargest atomic.Pointer[weak.Pointer[Buffer]]

// takeFree returns a free buffer of a class, or nil.
func takeFree(class int) *Buffer {
	if class < largestClass {
		b, _ := pools[class-smallestClass].Get().(*Buffer)
		return b
	}
	last := lastLargest.Swap(nil)
	if last == nil {
		return nil
	}
	return last.Value()
}

// NewBuffer returns an empty buffer with room for at least size bytes. It may be grown with append.
func NewBuffer(size int) *Buffer {
	class := classOf(size)
	if class > largestClass {
		return &Buffer{B: make([]byte, 0, size)}
	}
	b := takeFree(class)
	if b != nil {
		return b
	}
	return &Buffer{B: make([]byte, 0, 1<<class)}
}

// classOf returns the smallest size class that holds size bytes.
func classOf(size int) int { return max(bits.Len(uint(max(size, 1)-1)), smallestClass) }

// capacity returns the capacity of NewBuffer(size).
func capacity(size int) int {
	if class := classOf(size); class <= largestClass {
		return 1 << class
	}
	return size
}

// Free returns the buffer to the pool. Neither it nor a slice of it may be used afterwards.
func (b *Buffer) Free() {
	class := bits.Len(uint(cap(b.B))) - 1 // rounded down: append may have grown it to any size
	if class < smallestClass || class > largestClass {
		return
	}
	b.B = b.B[: 0 : 1<<class]
	if class == largestClass {
		lastLargest.Store(new(weak.Make(b)))
		return
	}
	pools[class-smallestClass].Put(b)
}
