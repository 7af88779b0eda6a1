package pipeline

import (
	"runtime"
	"strconv"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

func liveHeap() int {
	runtime.GC()
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return int(stats.HeapAlloc)
}

// The limit describes real memory only if the count covers the allocator's rounding and the maps.
func TestHeldBytes_CoverTheHeap(t *testing.T) {
	for _, test := range []struct{ records, size int }{{30_000, 1}, {300, 32<<10 + 1}} {
		record := func(i int) *kgo.Record {
			return &kgo.Record{Key: []byte(strconv.Itoa(i)), Value: make([]byte, test.size), Offset: int64(i)}
		}
		check := func(name string, add func(*kgo.Record) error, counted *int) {
			before := liveHeap()
			for i := range test.records {
				if err := add(record(i)); err != nil {
					t.Fatal(err)
				}
			}
			const slack = 256 << 10 // for what the runtime allocates meanwhile
			if used := liveHeap() - before; used > *counted+slack {
				t.Errorf("%s with values of %d bytes counts %d bytes, and uses %d", name, test.size, *counted, used)
			}
		}
		latest, tail := new(Latest), &Tail{Count: test.records}
		check("Latest", latest.Add, &latest.bytes)
		check("Tail", func(r *kgo.Record) error { return tail.Add(r, append([]byte(nil), r.Value...)) }, &tail.bytes)
		runtime.KeepAlive(latest)
		runtime.KeepAlive(tail)
	}
}
