package share

import (
	"testing"

	"sluice/internal/broker/share/delivery"
)

func TestPortion_IsOneJobIfThereIsOneForEachWorker(t *testing.T) {
	for workers := int64(1); workers <= 200; workers++ {
		var p portion
		for partition := range workers {
			p.include(1, workers)
			if got := p.left(); got != 1 {
				t.Fatalf("one of %d workers may take %d jobs from %d partitions", workers, got, partition+1)
			}
		}
	}
}

func TestPace_CountsFromTheFirstDeliveryToTheFirstVerdict(t *testing.T) {
	var p pace
	p.delivered(0)
	p.answered(10, delivery.Tally{delivery.Renew: 6})
	p.delivered(190)
	p.answered(200, delivery.Tally{delivery.Accept: 2, delivery.Release: 2, delivery.Reject: 2})
	p.answered(201, delivery.Tally{delivery.Accept: 50})
	if p.briefJobs != 3 {
		t.Errorf("6 jobs in 200 ms count as %d in %d ms", p.briefJobs, briefMs)
	}
}
