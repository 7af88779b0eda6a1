package server

import (
	"runtime"
	"testing"
)

func TestBuffer_TheLargestIsReusedWhileItTakesMemory(t *testing.T) {
	const size = 100 << 20
	first := NewBuffer(size)
	first.Free()
	runtime.GC()
	runtime.GC() // this would empty a sync.Pool
	if NewBuffer(size) != first {
		t.Error("a second buffer was allocated beside a free one")
	}
	if takeFree(largestClass) != nil {
		t.Error("a buffer in use is still free")
	}
}
