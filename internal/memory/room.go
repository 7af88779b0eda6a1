package memory

import (
	"runtime/debug"
	"runtime/metrics"
)

// MakeRoom precedes a large allocation, and collects the garbage if the process would exceed the runtime's
// limit. The runtime allocates first and collects afterwards, by when the process may have been killed.
func MakeRoom(bytes int64) {
	samples := []metrics.Sample{{Name: "/memory/classes/total:bytes"}, {Name: "/memory/classes/heap/released:bytes"}, {Name: "/gc/gomemlimit:bytes"}}
	metrics.Read(samples)
	if held := samples[0].Value.Uint64() - samples[1].Value.Uint64(); held+uint64(bytes) > samples[2].Value.Uint64() {
		debug.FreeOSMemory()
	}
}
