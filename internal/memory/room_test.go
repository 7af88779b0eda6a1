package memory

import (
	"runtime"
	"runtime/debug"
	"testing"
)

func TestMakeRoom_CollectsOnlyIfTheLimitWouldBeExceeded(t *testing.T) {
	const limit = 1 << 40
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(limit))
	for bytes, want := range map[int64]uint32{mib: 0, limit: 1} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		MakeRoom(bytes)
		runtime.ReadMemStats(&after)
		if got := after.NumForcedGC - before.NumForcedGC; got != want {
			t.Errorf("%d collections for %d bytes, want %d", got, bytes, want)
		}
	}
}
