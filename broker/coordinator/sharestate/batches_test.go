package sharestate

import (
	"cmp"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
)

func TestPatch_EqualsOverlay(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 1))
	random := func(n int, start int64) (batches []Batch) {
		for range rng.IntN(n) {
			first := rng.Int64N(40)
			batches = append(batches, Batch{First: first, Last: first + rng.Int64N(5), State: int8(rng.IntN(2)), Deliveries: int16(rng.IntN(2))})
		}
		return normalize(batches, start)
	}
	for range 20_000 {
		start := rng.Int64N(20) - 1
		base, update := random(20, 0), random(4, start)
		if got, want := patch(base, update, start), overlay(base, update, start); !slices.Equal(got, want) {
			t.Fatalf("%v on %v from %d: %v, want %v", update, base, start, got, want)
		}
	}
}

func TestNormalize_GivesEachOffsetItsMostAdvancedState(t *testing.T) {
	rng := rand.New(rand.NewPCG(2, 2))
	for range 5000 {
		start := rng.Int64N(10) - 1
		var batches []Batch
		for range rng.IntN(6) {
			first := rng.Int64N(20) - 1
			batches = append(batches, Batch{First: first, Last: first + rng.Int64N(6) - 1, State: int8(rng.IntN(2)), Deliveries: int16(rng.IntN(2))})
		}
		if got, want := normalize(batches, start), mergeByOffset(batches, max(start, 0), 25); !slices.Equal(got, want) {
			t.Fatalf("%v from %d: %v, want %v", batches, start, got, want)
		}
	}
}

// mergeByOffset is a model of normalize, which decides each offset from start to end (exclusive) alone.
func mergeByOffset(batches []Batch, start, end int64) (merged []Batch) {
	for offset := start; offset < end; offset++ {
		covering := slices.DeleteFunc(slices.Clone(batches), func(b Batch) bool { return offset < b.First || offset > b.Last })
		if len(covering) == 0 {
			continue
		}
		winner := slices.MaxFunc(covering, func(a, b Batch) int {
			return cmp.Or(cmp.Compare(a.Deliveries, b.Deliveries), cmp.Compare(a.State, b.State))
		})
		last := len(merged) - 1
		if last >= 0 && merged[last].Last == offset-1 && merged[last].State == winner.State && merged[last].Deliveries == winner.Deliveries {
			merged[last].Last = offset
			continue
		}
		merged = append(merged, Batch{First: offset, Last: offset, State: winner.State, Deliveries: winner.Deliveries})
	}
	return merged
}

// The offset after a batch must not overflow.
func TestOverlay_EndsBelowTheLargestOffset(t *testing.T) {
	endless := deliveredOnce(5, math.MaxInt64, archived)
	want := []Batch{deliveredOnce(5, math.MaxInt64-1, archived)}
	if got := overlay([]Batch{endless}, []Batch{endless}, 0); !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
