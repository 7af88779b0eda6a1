package share

import (
	"math/rand/v2"
	"testing"

	"sluice/internal/broker/share/delivery"
)

// Up to eight queues grow together, as far as they may. A later, small one can still remember its IDs.
func TestPressure_StopsTheLargestQueuesFirst(t *testing.T) {
	const budget, maxStep, small = 256 << 20, 512 << 10, 1 << 20
	for seed := range uint64(100) {
		random := rand.New(rand.NewPCG(seed, 0))
		held, used := make([]int64, 1+random.IntN(8)), int64(0)
		for range 10_000 {
			if i := random.IntN(len(held)); pressureOn(held[i], used, budget) != delivery.Full {
				step := random.Int64N(maxStep)
				held[i] += step
				used += step
			}
		}
		if used < budget*7/8 || used > budget || pressureOn(small, used+small, budget) != delivery.Tight {
			t.Fatalf("seed %d: the queues hold %v of %d bytes", seed, held, budget)
		}
	}
}

func TestPressure_AtTheEndsOfTheBudget(t *testing.T) {
	for used, want := range map[int64]delivery.Pressure{49: delivery.Relaxed, 50: delivery.Tight, 99: delivery.Tight, 100: delivery.Full} {
		if got := pressureOn(0, used, 100); got != want {
			t.Errorf("%d of 100 bytes: got %d, want %d", used, got, want)
		}
	}
}
