package replica

import (
	"slices"
	"testing"

	"sluice/protocol/logrecord"
	"sluice/protocol/uuid"
	"sluice/replication/metadata"
	"sluice/replication/partition"
	"sluice/storage/vfs"
)

func TestSlowDisk_ReplicaYieldsWhileOthersSuffice(t *testing.T) {
	w := newWorld(t, vfs.NewMem())
	if err := w.set.Close(); err != nil {
		t.Fatal(err)
	}
	w.assign, w.beforeLoss = true, map[string]func() bool{}
	w.replay(&logrecord.FeatureLevelRecord{Name: metadata.FeatureMetadataVersion, FeatureLevel: metadata.LatestMetadataVersion})
	w.start()
	w.configs["t"] = w.config("t")
	w.configs["t"].MinInSyncReplicas = 2
	here, lost := w.set.dirs[0].dir.ID(), metadata.DirectoryLost
	p := partitionRecord(topicID(1), 0, 1, 2, 3)
	p.Directories = []uuid.UUID{here, metadata.DirectoryUnassigned, metadata.DirectoryUnassigned}
	w.apply(&logrecord.TopicRecord{Name: "t", TopicID: topicID(1)}, p)
	change := func(leader int32, own uuid.UUID, isr ...int32) {
		c := logrecord.NewPartitionChangeRecord()
		c.TopicID, c.PartitionID, c.Leader, c.ISR, c.Directories = topicID(1), 0, leader, isr, append([]uuid.UUID{own}, p.Directories[1:]...)
		w.apply(c)
	}
	expect := func(what string, want ...uuid.UUID) {
		t.Helper()
		var told []uuid.UUID
		if request := w.set.NextAssignment(); request != nil {
			told = append(told, request.Directories[0].ID)
		}
		if !slices.Equal(told, want) {
			t.Errorf("%s: the controller is told of %v, want %v", what, told, want)
		}
	}
	r := w.get("t", 0)

	w.set.SetYielding(Yielding{Leaves: true})
	expect("the leader yields", lost)
	change(2, lost, 2, 3, 1)
	expect("the idle follower has rejoined")
	_, err := r.AppendFetched(partition.Fetched{LeaderEpoch: 1, Batches: batch(t, "x")}, w.nowMs)
	wantErr[*partition.StorageFull](t, err)
	expect("it holds a record back", lost)
	change(logrecord.NoLeaderChange, lost, 2, 3)
	expect("it has left again")
	wantErr[*partition.StorageFull](t, r.Ready(w.nowMs))

	change(logrecord.NoLeaderChange, lost, 2)
	expect("the partition needs it", here)
	if err := r.Ready(w.nowMs); err != nil {
		t.Errorf("it does not catch up: %v", err)
	}
	change(logrecord.NoLeaderChange, lost, 2, 3)
	w.set.SetYielding(Yielding{})
	expect("the disk has recovered", here)

	change(1, here, 1, 2)
	w.set.SetYielding(Yielding{Leaves: true})
	expect("a needed leader stays")
	w.set.SetYielding(Yielding{Leaves: true, Resigns: true})
	expect("a needed leader resigns", lost)
	change(1, here, 1)
	expect("the last leader stays")
}
