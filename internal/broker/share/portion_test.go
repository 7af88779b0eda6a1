package share

import (
	"slices"
	"testing"

	"sluice/internal/broker/share/delivery"
)

func TestPortion(t *testing.T) {
	type partition struct {
		ready, locked, workers int64
	}
	three := func(p partition) []partition { return []partition{p, p, p} }
	for _, test := range []struct {
		name       string
		portion    portion
		partitions []partition
		want       []int64
	}{
		{"a burst", portion{room: whole}, []partition{{ready: 30, locked: 15, workers: 3}}, []int64{15}},
		{"a fast worker", portion{room: whole, atLeast: 40}, []partition{{ready: 45, workers: 3}}, []int64{40}},
		{"a job for each worker", portion{room: 3 * whole}, three(partition{ready: 1, workers: 3}), []int64{1, 0, 0}},
		{"an even backlog", portion{room: whole}, three(partition{ready: 8, workers: 3}), []int64{8, 0, 0}},
		{"speed adds no partition", portion{room: whole, atLeast: 40}, three(partition{ready: 3, workers: 3}), []int64{3, 0, 0}},
		{"no other worker has these partitions", portion{}, three(partition{ready: 9, workers: 1}), []int64{9, 9, 9}},
	} {
		var got []int64
		stakes := make([]stake, len(test.partitions))
		for i, p := range test.partitions {
			test.portion.count(&stakes[i], p.ready+p.locked, p.workers)
		}
		for i, p := range test.partitions {
			test.portion.count(&stakes[i], p.ready+p.locked, p.workers)
			jobs := min(p.ready, test.portion.allows(stakes[i]))
			if jobs > 0 {
				test.portion.take(jobs)
			}
			got = append(got, jobs)
		}
		if !slices.Equal(got, test.want) {
			t.Errorf("%s: got %v jobs, want %v", test.name, got, test.want)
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
