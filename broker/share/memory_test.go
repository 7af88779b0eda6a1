package share

import (
	"math/rand/v2"
	"testing"

	"sluice/broker/share/delivery"
)

// Up to eight queues grow as far as they may, together or in turn. A later, small one does not notice.
func TestPressure_StopsTheLargestQueuesFirst(t *testing.T) {
	const limit, maxStep, small, steps = 192 << 20, 512 << 10, 4 << 20, 10_000
	for seed := range uint64(100) {
		random := rand.New(rand.NewPCG(seed, 0))
		held := make([]int64, 1+random.IntN(8))
		var used, queues int64
		for n := range steps {
			i := []int{random.IntN(len(held)), n * len(held) / steps}[seed%2]
			if pressureOn(held[i], used, limit, queues) != delivery.Full {
				step := random.Int64N(maxStep)
				queues += sizable(held[i]+step) - sizable(held[i])
				held[i] += step
				used += step
			}
		}
		if used < limit || used > limit*5/3 || pressureOn(small, used+small, limit, queues+1) != delivery.Relaxed {
			t.Fatalf("seed %d: the queues hold %v of %d bytes", seed, held, limit)
		}
	}
}

func TestPressure_AtTheEndsOfTheBudget(t *testing.T) {
	for used, want := range map[int64]delivery.Pressure{49: delivery.Relaxed, 50: delivery.Tight, 99: delivery.Tight, 100: delivery.Full} {
		if got := pressureOn(used, used, 100, 0); got != want {
			t.Errorf("%d of 100 bytes: got %d, want %d", used, got, want)
		}
	}
}
