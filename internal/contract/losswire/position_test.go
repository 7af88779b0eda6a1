package losswire

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestPositions_HaveALimit(t *testing.T) {
	all := slices.Repeat([]Position{{Partition: 1000, LeaderEpoch: 1000, Offset: 1 << 40}}, 100_000)
	encoded := AppendPositions(nil, all...)
	if kept := ParsePositions(encoded); len(kept) < 1000 || len(encoded) > 2*maxPositionsBytes || kept[0] != all[0] {
		t.Errorf("%d positions in %d bytes", len(kept), len(encoded))
	}
	if cut := ParsePositions(encoded[:len(encoded)-1]); cut != nil {
		t.Errorf("%d positions in a malformed field", len(cut))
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
