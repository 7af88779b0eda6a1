package tier

import (
	"cmp"
	"maps"
	"math/rand/v2"
	"reflect"
	"testing"

	"sluice/addon/bucket/catalog"
	"sluice/protocol/topicpartition"
	"sluice/protocol/uuid"
)

func TestCopies_EachLostOneIsUploadedWithoutAnotherSearch(t *testing.T) {
	var listed catalog.Catalog
	var p tracked
	var uploads int64
	lineage := catalog.Lineage{LogEndOffset: 3}
	upload := func(offset int64, found bool) {
		uploads++
		c := &catalog.Segment{ID: uuid.UUID{byte(uploads)}, StartOffset: offset, EndOffset: offset + 1, Bytes: 1, Epochs: []catalog.Epoch{{StartOffset: offset}}}
		if err := cmp.Or(listed.Apply(uploads, c.Announcement()), listed.Apply(uploads, c.Transition(catalog.Copied, 1, 0))); err != nil {
			t.Fatal(err)
		}
		listed.Publish(func(_ topicpartition.Key, remote *catalog.Partition) { lineage.Remote = remote })
		p.setFound(c, found)
	}
	for offset := range lineage.LogEndOffset {
		upload(offset, false) // as after an audit of an emptied store
	}
	for offset := range lineage.LogEndOffset {
		if end := p.copiesLocked(lineage, 0).end; end != offset {
			t.Fatalf("the next upload begins at offset %d, want %d", end, offset)
		}
		upload(offset, true)
	}
	if c := p.copiesLocked(lineage, 0); c.foundEnd != 3 || c.unconfirmed != nil {
		t.Errorf("the copies are found up to offset %d, and %d are not", c.foundEnd, len(c.unconfirmed))
	}
}

// TestCopies_Model compares each walk with one that skips nothing.
func TestCopies_Model(t *testing.T) {
	for seed := range uint64(100) {
		random := rand.New(rand.NewPCG(seed, 1))
		l := newLongPartition(t, 20)
		var p tracked
		from := int64(backfilled)
		for step := range 200 {
			some := l.remote.Copies[random.IntN(len(l.remote.Copies))]
			switch dice := random.IntN(30); {
			case dice == 0:
				p.setFound(some, false)
			case dice == 1:
				from = max(some.StartOffset, from-5)
			case dice == 2: // another broker replaces a copy
				again := *some
				again.ID = uuid.UUID{1, byte(step)}
				l.apply(again.Announcement())
				l.apply(again.Transition(catalog.Copied, 1, 0))
				l.apply(some.Transition(catalog.Deleted, 1, 0))
			case dice < 15:
				l.upload()
			}
			lineage := catalog.Lineage{Remote: l.remote, LogEndOffset: l.end}
			want := (&tracked{found: maps.Clone(p.found)}).copiesLocked(lineage, from)
			got := p.copiesLocked(lineage, from)
			if !reflect.DeepEqual(got, want) {
				t.Fatalf("seed %d, step %d: %+v, want %+v", seed, step, got, want)
			}
			for _, c := range got.unconfirmed[:random.IntN(len(got.unconfirmed)+1)] {
				p.setFound(c, true)
			}
		}
	}
}

func TestCopies_ThoseOfOffloadedRecordsAreForgotten(t *testing.T) {
	l := newLongPartition(t, 1)
	var p tracked
	for range 100 {
		l.upload()
		p.setFound(l.remote.Copies[len(l.remote.Copies)-1], true)
		p.copiesLocked(catalog.Lineage{Remote: l.remote, LogEndOffset: l.end}, l.end-1)
	}
	if len(p.found) > 2 {
		t.Errorf("%d copies are remembered", len(p.found))
	}
}
