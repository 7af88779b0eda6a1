package logdir

import (
	"testing"

	"sluice/protocol/uuid"
	"sluice/storage/checkpoint"
	"sluice/storage/vfs"
)

func TestRepairTopicID_AdoptsOnlyAOneCharacterDifference(t *testing.T) {
	id := uuid.UUID([]byte("0123456789abcdef"))
	for stored, want := range map[string]bool{"1123456789abcdef": true, "1123456789abcdeg": false} {
		mem := vfs.NewMem()
		d, err := Open(mem, "/d", Options{ClusterID: "c", Create: true})
		if err != nil {
			t.Fatal(err)
		}
		dir, err := d.CreatePartition(TopicPartition{Topic: "t"}, uuid.UUID([]byte(stored)))
		if err != nil {
			t.Fatal(err)
		}
		if repaired, err := d.RepairTopicID(d.Partitions()[0], id); repaired != want || err != nil {
			t.Errorf("%s: repaired %v, %v", stored, repaired, err)
		}
		if got, err := checkpoint.ReadPartitionMetadata(mem, dir); (got == id) != want || err != nil {
			t.Errorf("%s: the file has %s, %v", stored, got, err)
		}
	}
}
