//go:build !race

// The race detector makes sync.Pool drop buffers.

package record

import (
	"runtime"
	"testing"

	"sluice/protocol/compress"
)

// A buffer that grows with its content allocates five times its size.
func TestLargeBatch_IsAllocatedOnceForEachCopy(t *testing.T) {
	const size = 32 << 20
	packed, whole := batchOfZeros(t, compress.Lz4, size), withLargeWindow(t, size)
	var f Filter
	for name, test := range map[string]struct {
		copies uint64
		run    func() error
	}{
		"validate": {1, func() error { _, err := Validate(whole, usual); return err }},
		"compact": {2, func() error {
			_, _, err := f.Apply(nil, packed, Retention{Keep: func(v View) bool { return v.HasValue }})
			return err
		}},
	} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		err := test.run()
		runtime.ReadMemStats(&after)
		if allocated := after.TotalAlloc - before.TotalAlloc; err != nil || allocated > (test.copies+2)*size {
			t.Errorf("%s allocates %d MiB: %v", name, allocated>>20, err)
		}
	}
}
