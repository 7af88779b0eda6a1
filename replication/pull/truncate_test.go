package pull

import (
	"slices"
	"testing"

	"sluice/replication/partition"
)

// Each truncation syncs its log. In turn, those after an election would stop the loop for many seconds.
func TestTruncations_OfAResponseRunTogether(t *testing.T) {
	var groups []int
	written := func() *epochLog { return &epochLog{h: &harness{t: t}, end: 5, epochs: []partition.EpochEnd{{}}} }
	first, second := written(), written()
	plan := following(Settings{Together: func(n int, do func(int)) {
		groups = append(groups, n)
		inOrder(n, do)
	}}, first, second)
	a, b := entry(0, 0, 0), entry(1, 0, 0)
	a.DivergingEpoch.Epoch, a.DivergingEpoch.EndOffset = 0, 2
	b.DivergingEpoch.Epoch, b.DivergingEpoch.EndOffset = 0, 3
	round(plan, a, b)
	round(plan, entry(0, 1, 0))
	if !slices.Equal(groups, []int{2}) || first.end != 3 || second.end != 3 {
		t.Errorf("after the groups %v, the logs end at %d and %d", groups, first.end, second.end)
	}
}
