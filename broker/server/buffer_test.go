package server

import (
	"runtime"
	"runtime/debug"
	"testing"
	"weak"
)

func TestBuffer_TheLargestIsReusedWhileItTakesMemory(t *testing.T) {
	const size = 100 << 20
	first := NewBuffer(size)
	stale := first.B[:1] // It outlives the Buffer, as in a goroutine that has not run since.
	first.Free()
	runtime.GC()
	runtime.GC() // this would empty a sync.Pool
	if second := NewBuffer(size); &second.B[:1][0] != &stale[0] || cap(second.B) != largestBytes {
		t.Error("a second buffer was allocated beside a free one")
	}
	if takeFree(largestClass) != nil {
		t.Error("a buffer in use is still free")
	}
}

// Frames of several sizes, one at a time, must not leave a buffer of each size behind.
func TestBuffer_FreeHugeOnesGiveWayUnderAMemoryLimit(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(64 << 20))
	var earlier []weak.Pointer[byte]
	for _, mib := range []int{16, 32, 64} {
		b := NewBuffer(mib << 20)
		earlier = append(earlier, weak.Make(&b.B[:1][0]))
		b.Free()
	}
	if got := cap(NewBuffer(100 << 20).B); got != largestBytes {
		t.Errorf("the largest frame takes %d bytes", got)
	}
	for i, b := range earlier {
		if b.Value() != nil {
			t.Errorf("free buffer %d still takes memory", i)
		}
	}
}
