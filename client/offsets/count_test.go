package offsets

import (
	"math/rand/v2"
	"slices"
	"testing"
)

// Whatever gaps markers and compaction leave, exactly the last n records lie at or after the start.
func TestStartOfLastCountsRecords(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 2000 {
		log := Range{Start: random.Int64N(5)}
		log.End = log.Start + random.Int64N(60)
		var records []int64
		density := random.Float64()
		for offset := log.Start; offset < log.End; offset++ {
			if random.Float64() < density {
				records = append(records, offset)
			}
		}
		within := func(r Range) ([]int64, error) {
			return slices.DeleteFunc(slices.Clone(records), func(offset int64) bool { return offset < r.Start || offset >= r.End }), nil
		}
		n := random.IntN(40)
		start, err := startOfLast(log, int64(n), within)
		got, _ := within(Range{start, log.End})
		if want := records[max(len(records)-n, 0):]; err != nil || start < log.Start || !slices.Equal(got, want) {
			t.Fatalf("the last %d of %v in %v start at %d (%v)", n, records, log, start, err)
		}
	}
}
