package server

import (
	"math/bits"
	"sync"
	"unsafe"
	"weak"

	"sluice/internal/memory"
)

// Buffer is a byte slice from a pool of size classes.
type Buffer struct {
	B []byte
}

const (
	smallestClass = 9  // 512 bytes
	hugeClass     = 24 // 16 MiB
	largestClass  = 27 // for the largest frame; larger buffers are left to the garbage collector
	// largestBytes is the size of the largest class. It holds the 100 MiB that clients assume, where 128 MiB
	// would not fit into a node of 256 MiB beside its partitions.
	largestBytes = 101 << 20
)

var pools [hugeClass - smallestClass]sync.Pool

// huge has the free buffers of the classes from hugeClass on, until the garbage collector takes them. A
// sync.Pool would keep one of each class alive, which no budget counts, and can miss one that it keeps.
var huge struct {
	sync.Mutex
	free [largestClass - hugeClass + 1][]freeArray
}

// A freeArray refers to the bytes of a free buffer, and not to the Buffer. A slice that nobody reads any
// more, as on the stack of a goroutine that waits for a processor, keeps the bytes alive beyond the Buffer.
// The next frame would then be allocated beside them.
type freeArray struct {
	first weak.Pointer[byte]
	bytes int
}

// takeFree returns a free buffer of a class, or nil.
func takeFree(class int) (b *Buffer) {
	if class < hugeClass {
		b, _ = pools[class-smallestClass].Get().(*Buffer)
		return b
	}
	huge.Lock()
	defer huge.Unlock()
	for free := &huge.free[class-hugeClass]; b == nil && len(*free) > 0; *free = (*free)[:len(*free)-1] {
		last := (*free)[len(*free)-1]
		if first := last.first.Value(); first != nil {
			b = &Buffer{B: unsafe.Slice(first, last.bytes)[:0]}
		}
	}
	return b
}

// NewBuffer returns an empty buffer with room for at least size bytes. It may be grown with append.
func NewBuffer(size int) *Buffer {
	class := classOf(size)
	if size <= largestBytes {
		if b := takeFree(class); b != nil {
			return b
		}
	}
	if class >= hugeClass {
		memory.MakeRoom(int64(capacity(size)))
	}
	return &Buffer{B: make([]byte, 0, capacity(size))}
}

// classOf returns the smallest size class that holds size bytes.
func classOf(size int) int { return max(bits.Len(uint(max(size, 1)-1)), smallestClass) }

// capacity returns the capacity of NewBuffer(size).
func capacity(size int) int {
	if size > largestBytes {
		return size
	}
	return min(1<<classOf(size), largestBytes)
}

// Free returns the buffer to the pool. Neither it nor a slice of it may be used afterwards.
func (b *Buffer) Free() {
	class := bits.Len(uint(cap(b.B))) - 1 // rounded down: append may have grown it to any size
	if class < smallestClass || class > largestClass {
		return
	}
	if cap(b.B) >= largestBytes {
		class = largestClass
	}
	b.B = b.B[:0:min(1<<class, largestBytes)]
	if class < hugeClass {
		pools[class-smallestClass].Put(b)
		return
	}
	huge.Lock()
	defer huge.Unlock()
	huge.free[class-hugeClass] = append(huge.free[class-hugeClass], freeArray{first: weak.Make(unsafe.SliceData(b.B)), bytes: cap(b.B)})
}
