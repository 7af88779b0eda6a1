package mirror

import (
	"math"
	"testing"
)

func TestCuts_FitInAConfig(t *testing.T) {
	cut, all := Cut{Offset: 1e12, LeaderEpoch: 10_000}, map[int32]Cut{}
	for index := range int32(10_000) {
		all[index] = cut
	}
	text := Mark{Mirror: "m", Cuts: CutsOf(all)}.String()
	read := MarkIn(map[string]string{MarkKey: text}).Cuts.ByIndex()
	if len(text) > math.MaxInt16 || read[0] != cut || read[1000] != cut {
		t.Errorf("%d bytes have %d cuts, the first of which is %v", len(text), len(read), read[0])
	}
}

func TestCut_ShortensOnlyTheEarlierHistory(t *testing.T) {
	cut := Cut{Offset: 10, LeaderEpoch: 3}
	got := [...]bool{cut.Shortens(11, 2), cut.Shortens(10, 2), cut.Shortens(11, 3), Cut{}.Shortens(11, -1)}
	if got != [4]bool{true} {
		t.Errorf("got %v", got)
	}
}
