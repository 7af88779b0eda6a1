package connect

import "testing"

func TestLiveBrokers(t *testing.T) {
	for name, test := range map[string]struct {
		listed     []int
		controller int32
		want       int
	}{
		"one node":                 {[]int{0}, 0, 1},
		"all fenced":               {[]int{1}, -1, 0},
		"an election by ZooKeeper": {[]int{1, 2}, -1, 2},
	} {
		if got := LiveBrokers(test.listed, test.controller); len(got) != test.want {
			t.Errorf("%s: %v", name, got)
		}
	}
}
