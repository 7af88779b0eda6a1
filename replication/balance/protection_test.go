package balance

import (
	"strings"
	"testing"
)

func TestWeakened(t *testing.T) {
	racks := map[int32]string{1: "a", 2: "b", 3: "c", 4: "a", 5: "c"}
	for _, test := range []struct {
		before, after []int32
		want          string
	}{
		{[]int32{1, 2, 3}, []int32{1, 2, 5}, ""},
		{[]int32{1, 2, 3}, []int32{1, 2, 4}, "t-0 will be in fewer racks"},
		{[]int32{1, 2}, []int32{1, 4}, "t-0 will have all replicas in one rack"},
		{[]int32{1, 2, 3}, []int32{1, 2}, "t-0 will have fewer replicas"},
		{[]int32{1, 4, 3}, []int32{1, 4, 5}, ""},    // no worse than before
		{[]int32{1, 2, 3}, []int32{1, 2, 3, 4}, ""}, // one more replica than racks
		{[]int32{6, 7}, []int32{6, 8}, ""},          // no racks
	} {
		got := Weakened([]Placement{{Topic: "t", Before: test.before, Replicas: test.after}}, racks)
		if len(got) != min(len(test.want), 1) || len(got) == 1 && !strings.HasPrefix(got[0], test.want) {
			t.Errorf("%v to %v: got %q, want %q", test.before, test.after, got, test.want)
		}
	}
}
