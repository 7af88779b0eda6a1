package reassign

import (
	"slices"
	"testing"

	"sluice/replication/balance"
)

func TestShrunk_DropsOnlyTheSurplus(t *testing.T) {
	for _, test := range []struct{ replicas, isr, remaining, want []int32 }{
		{[]int32{1, 2, 3}, []int32{1}, []int32{1}, []int32{1}},
		{[]int32{3, 1, 2}, []int32{1, 2, 3}, []int32{1, 2}, []int32{1, 2}},
		{[]int32{2, 3, 4}, []int32{4}, []int32{1, 2}, []int32{2, 4}},
		{[]int32{1, 2, 3}, []int32{1, 2, 3}, []int32{1, 2, 4}, []int32{1, 2, 3}},
	} {
		if got := Shrunk(balance.Partition{Replicas: test.replicas, ISR: test.isr}, test.remaining); !slices.Equal(got, test.want) {
			t.Errorf("%v: got %v", test, got)
		}
	}
}
