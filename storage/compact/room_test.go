package compact

import (
	"runtime"
	"runtime/debug"
	"testing"

	"sluice/storage/vfs"
)

func TestMakeRoom(t *testing.T) {
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(-1))
	for _, c := range []struct{ limitMiB, liveMiB, wantedMiB, leastMiB, mostMiB, collections int64 }{
		{512, 0, 64, 64, 64, 0},
		{512, 0, 65, 65, 65, 1},
		{512, 200, 400, 232, 256, 1},
		{256, 200, 64, 32, 32, 1},
		{32, 40, 16, 8, 8, 1},
	} {
		debug.SetMemoryLimit(c.limitMiB << 20)
		var before, after runtime.MemStats
		debug.FreeOSMemory()
		runtime.ReadMemStats(&before)
		// What earlier tests have left counts towards liveMiB.
		live := make([]byte, max(0, c.liveMiB<<20-int64(before.Sys-before.HeapReleased)))
		if got := min(c.wantedMiB, makeRoom(c.wantedMiB<<20)>>20); got < c.leastMiB || got > c.mostMiB {
			t.Errorf("%+v: %d MiB", c, got)
		}
		runtime.ReadMemStats(&after)
		want(t, c, after.NumForcedGC > before.NumForcedGC, c.collections > 0)
		runtime.KeepAlive(live)
	}
}

func TestIndex_MapFitsTheMemoryLimit(t *testing.T) {
	w := newWorld(t, vfs.NewMem())
	w.mapBytes = 64 << 20
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(16 << 20))
	m, _, err := new(Cleaner).index(w.log.StartCleaning(), nil, w.task(Candidate{FirstUncleanableOffset: 1 << 30}))
	want(t, "error", err, nil)
	want(t, "bytes", m.(*offsetMap).slots*entryBytes, minRoomBytes)
}
