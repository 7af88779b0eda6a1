package compact

import (
	"math"
	"runtime"
	"runtime/debug"
)

// minRoomBytes keeps a very low memory limit from causing a pass for every few keys.
const minRoomBytes = 8 << 20

// makeRoom returns the most bytes that an offset map may take below the runtime's memory limit.
// Task.MapBytes cannot tell, because no share of the memory counts garbage, ACLs or share sessions.
// Beside those, a map of the full size would get a small node killed.
func makeRoom(wanted int64) int64 {
	limit := debug.SetMemoryLimit(-1)
	small := max(limit/8, minRoomBytes)
	if wanted <= small {
		return math.MaxInt64 // a collection would cost more than such a compaction
	}
	// Go itself would free the garbage, such as the last pass's map, only after the allocation.
	debug.FreeOSMemory()
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	free := limit - int64(stats.Sys-stats.HeapReleased)
	// Without some memory to spare, the collector would run all the time.
	return max(free-small, small)
}
