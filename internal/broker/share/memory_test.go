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
			if i := random.IntN(len(held)); pressureOn(held[i], used, budget, budget) != delivery.Full {
				step := random.Int64N(maxStep)
				held[i] += step
				used += step
			}
		}
		if used < budget*3/4 || used > budget || pressureOn(small, used+small, budget, budget) != delivery.Tight {
			t.Fatalf("seed %d: the queues hold %v of %d bytes", seed, held, budget)
		}
	}
}

func TestPressure_AtTheEndsOfTheBudget(t *testing.T) {
	for used, want := range map[int64]delivery.Pressure{49: delivery.Relaxed, 50: delivery.Tight, 96: delivery.Tight, 100: delivery.Full} {
		if got := pressureOn(0, used, 100, 100); got != want {
			t.Errorf("%d of 100 bytes: got %d, want %d", used, got, want)
		}
	}
}

func TestPressure_OfOtherSharesSparesASmallQueue(t *testing.T) {
	const used, limit, most = 700, 320, 1000
	if large, small := pressureOn(20, used, limit, most), pressureOn(19, used, limit, most); large != delivery.Full || small != delivery.Tight {
		t.Errorf("got %d and %d", large, small)
	}
}
