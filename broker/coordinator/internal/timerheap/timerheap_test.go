package timerheap

import (
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
)

func TestHeap_AgreesWithAMap(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 1))
	var h Heap[int]
	var timers [20]Timer[int]
	model := map[int]int64{}
	for step := range 20_000 {
		i, ms := rng.IntN(len(timers)), rng.Int64N(1000)
		switch rng.IntN(6) {
		case 0:
			h.Cancel(&timers[i])
			delete(model, i)
		case 1:
			h.Shift(ms - 500)
			for id := range model {
				model[id] += ms - 500
			}
		case 2:
			earliest := slices.Min(append(slices.Collect(maps.Values(model)), ms+1))
			got := h.PopDue(ms)
			if (got != nil) != (earliest <= ms) || got != nil && model[got.Value] != earliest {
				t.Fatalf("step %d: PopDue(%d) = %+v with deadlines %v", step, ms, got, model)
			}
			if got != nil {
				delete(model, got.Value)
			}
		default:
			timers[i].Value = i
			h.Schedule(&timers[i], ms)
			model[i] = ms
		}
		if _, want := model[i]; timers[i].Scheduled() != want || h.Len() != len(model) {
			t.Fatalf("step %d: timer %+v of %d, want %v", step, timers[i], h.Len(), model)
		}
	}
}
