package losswire

import (
	"math"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestPositions_HaveALimit(t *testing.T) {
	all := slices.Repeat([]Position{{Partition: 1000, LeaderEpoch: 1000, Offset: 1 << 40, Sequence: 1 << 20}}, 100_000)
	encoded := AppendPositions(nil, all...)
	if kept := ParsePositions(encoded); len(kept) < 1000 || len(encoded) > 2*maxPositionsBytes || kept[0] != all[0] {
		t.Errorf("%d positions in %d bytes", len(kept), len(encoded))
	}
	if cut := ParsePositions(encoded[:len(encoded)-1]); cut != nil {
		t.Errorf("%d positions in a malformed field", len(cut))
	}
}

func TestPosition_Follows(t *testing.T) {
	for name, pair := range map[string][2]Position{
		"a higher offset":          {{Offset: 1}, {Offset: 2}},
		"a later leader epoch":     {{Offset: 2}, {LeaderEpoch: 1, Offset: 1}},
		"a later sequence":         {{LeaderEpoch: 1, Sequence: 5}, {Sequence: 6}},
		"a sequence that wraps":    {{Sequence: math.MaxInt32}, {Sequence: 0}},
		"the most distant of them": {{Sequence: 0}, {Sequence: 1<<30 - 1}},
	} {
		if earlier, later := pair[0], pair[1]; !later.Follows(earlier) || earlier.Follows(later) || later.Follows(later) {
			t.Errorf("%s: wrong order", name)
		}
	}
	if SequenceFollows(5, 5) || SequenceFollows(1<<30, 0) {
		t.Error("a sequence follows itself, or its opposite")
	}
}

func TestPositions_HaveATagOfTheirOwn(t *testing.T) {
	var tags kmsg.Tags
	PutPositions(&tags)
	if tags.Len() != 0 {
		t.Error("an empty list has a tag")
	}
	PutPositions(&tags, Position{Offset: 1})
	tags.Set(PositionsTag+1, AppendPositions(nil, Position{Offset: 2}))
	if got := PositionsIn(&tags); !slices.Equal(got, []Position{{Offset: 1}}) {
		t.Errorf("got %+v", got)
	}
}
