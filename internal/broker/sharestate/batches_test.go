package sharestate

import (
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
