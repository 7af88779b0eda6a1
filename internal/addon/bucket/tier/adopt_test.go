package tier

import (
	"testing"

	"sluice/internal/addon/bucket/catalog"
	"sluice/protocol/logrecord"
	"sluice/protocol/uuid"
)

func TestDeleting_OfAnAbandonedUpload(t *testing.T) {
	upload, again := &catalog.Segment{ID: uuid.UUID{1}, EndOffset: 10}, &catalog.Segment{ID: uuid.UUID{2}, EndOffset: 10}
	listed := &shard{partitions: map[catalog.Key]*catalog.Partition{}}
	s := &Service{journal: journal{shards: []*shard{listed}}}
	var c catalog.Catalog
	for offset, step := range []struct {
		name     string
		record   logrecord.RemoteRecord
		deleting bool
	}{
		{name: "announced", record: upload.Announcement()},
		{name: "abandoned", record: upload.Transition(catalog.Deleting, 1, 0), deleting: true},
		{name: "repeated", record: again.Announcement(), deleting: true},
		{name: "replaced", record: again.Transition(catalog.Copied, 1, 0)},
	} {
		if err := c.Apply(int64(offset), step.record); err != nil {
			t.Fatal(err)
		}
		c.Publish(func(k catalog.Key, p *catalog.Partition) { listed.partitions[k] = p })
		if deleting := s.Deleting([]*catalog.Segment{upload}); deleting != step.deleting {
			t.Errorf("%s: deleting is %v", step.name, deleting)
		}
	}
}
