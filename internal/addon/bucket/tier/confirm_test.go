package tier

import (
	"cmp"
	"testing"

	"sluice/internal/addon/bucket/catalog"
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
		listed.Publish(func(_ catalog.Key, remote *catalog.Partition) { lineage.Remote = remote })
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
	if c := p.copiesLocked(lineage, 0); len(c.found) != 3 || len(p.found) != 3 {
		t.Errorf("%d copies are found, and %d are remembered", len(c.found), len(p.found))
	}
}
