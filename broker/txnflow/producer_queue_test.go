package txnflow

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
)

// Writes run one at a time in arrival order, in whatever order they become ready.
func TestProducerQueues(t *testing.T) {
	const writes = 1000
	var qs ProducerQueues
	var mu sync.Mutex
	var order []int
	var done sync.WaitGroup
	slots := make([]*Slot, writes)
	for i := range slots {
		slots[i] = qs.Reserve(7)
	}
	if !qs.Busy(7) || qs.Busy(8) {
		t.Fatal("Busy")
	}
	done.Add(writes)
	for _, i := range rand.New(rand.NewPCG(1, 1)).Perm(writes) {
		go qs.Run(slots[i], func() {
			defer done.Done()
			if !mu.TryLock() {
				t.Error("two writes at a time")
				return
			}
			defer mu.Unlock()
			order = append(order, i)
		})
	}
	done.Wait()
	if !slices.IsSorted(order) || len(order) != writes {
		t.Errorf("order %v", order)
	}
}

// A write that waits for nothing does not overtake one that still waits for the coordinator.
func TestProducerQueues_NoOvertaking(t *testing.T) {
	var qs ProducerQueues
	var order []string
	write := func(name string) func() { return func() { order = append(order, name) } }
	first, second, third := qs.Reserve(1), qs.Reserve(1), qs.Reserve(1)
	qs.Run(second, write("second"))
	if len(order) != 0 {
		t.Fatalf("%v has overtaken", order)
	}
	qs.Run(first, func() {
		qs.Run(third, write("third")) // within another one: it comes after that
		order = append(order, "first")
	})
	if fmt.Sprint(order) != "[first second third]" {
		t.Errorf("%v", order)
	}
	if qs.Busy(1) || len(qs.byProducer) != 0 {
		t.Error("the queue is still there")
	}
}
