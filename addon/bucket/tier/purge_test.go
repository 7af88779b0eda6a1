package tier

import (
	"testing"

	"sluice/addon/bucket/catalog"
)

func TestToRetire_SparesEveryOtherRecord(t *testing.T) {
	cut := &catalog.Segment{StartOffset: 10, EndOffset: 20, Epochs: []catalog.Epoch{{Epoch: 2}}}
	remote := &catalog.Partition{Changing: []*catalog.Segment{
		{StartOffset: 9, EndOffset: 20},
		cut,
		{StartOffset: 10, EndOffset: 21},
		{StartOffset: 10, EndOffset: 20, Epochs: []catalog.Epoch{{Epoch: 3}}},
		{StartOffset: 10, EndOffset: 20, State: catalog.Deleting},
	}}
	if got := toRetire(remote, 10, 20, 3); len(got) != 1 || got[0] != cut {
		t.Errorf("retires %d segments, want only the second", len(got))
	}
}
