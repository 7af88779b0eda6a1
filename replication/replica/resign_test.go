package replica

import (
	"errors"
	"testing"

	"sluice/protocol/logrecord"
	"sluice/protocol/uuid"
	"sluice/replication/metadata"
	"sluice/storage/vfs"
)

func TestResign(t *testing.T) {
	w := newWorld(t, vfs.NewMem())
	w.assign = true
	w.replay(&logrecord.FeatureLevelRecord{Name: metadata.FeatureMetadataVersion, FeatureLevel: metadata.LatestMetadataVersion})
	w.restart()
	w.apply(&logrecord.TopicRecord{Name: "t", TopicID: topicID(1)}, partitionRecord(topicID(1), 0, 1, 2))
	here, there, lost := w.set.dirs[0].dir.ID(), topicID(9), metadata.DirectoryLost
	expect := func(when string, want uuid.UUID, leader int32, isr []int32, dirs ...uuid.UUID) {
		t.Helper()
		c := logrecord.NewPartitionChangeRecord()
		c.TopicID, c.PartitionID, c.Leader, c.ISR, c.Directories = topicID(1), 0, leader, isr, dirs
		w.apply(c)
		got := dirs[0]
		if request := w.set.NextAssignment(); request != nil {
			got = request.Directories[0].ID
		}
		if got != want {
			t.Errorf("%s: assigned to %v, want %v", when, got, want)
		}
	}
	r := w.get("t", 0)
	r.Resign(errors.New("damaged"))
	expect("leader", lost, 1, []int32{1, 2}, here, there)
	expect("follower", lost, 2, []int32{1, 2}, lost, there)
	expect("last ISR member", here, -1, []int32{1}, lost, there)
	expect("all have resigned", here, -1, []int32{1, 2}, lost, lost)
	r.Reinstate()
	expect("reinstated", here, 2, []int32{1, 2}, lost, there)
}
