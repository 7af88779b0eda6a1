package replica

import (
	"slices"
	"testing"

	"sluice/protocol/logrecord"
	"sluice/protocol/record"
	"sluice/replication/partition"
	"sluice/storage/vfs"
)

// Listeners see every commit of this broker's leadership, and none of the records replicated from a
// later leader.
func TestOnCommit_InOneLeadership(t *testing.T) {
	w := newWorld(t, vfs.NewMem())
	w.apply(&logrecord.TopicRecord{Name: "t", TopicID: topicID(1)}, partitionRecord(topicID(1), 0, 1, 2))
	r := w.get("t", 0)
	var told []int64
	watch := func(epoch record.LeaderEpoch) {
		r.OnCommit(epoch, func(highWatermark int64) { told = append(told, highWatermark) })
	}
	elect := func(leader int32) {
		change := logrecord.NewPartitionChangeRecord()
		change.TopicID, change.PartitionID, change.Leader = topicID(1), 0, leader
		w.apply(change)
	}
	fetched := func(epoch record.LeaderEpoch, offset int64) {
		t.Helper()
		_, slice, err := r.Read(partition.ReadQuery{
			Offset: offset, MaxBytes: 1000, LeaderEpoch: epoch, LastFetchedEpoch: record.NoLeaderEpoch, Isolation: partition.ReadLogEnd,
			Follower: &partition.FollowerFetch{Broker: 2, BrokerEpoch: partition.AnyBrokerEpoch, FetchOffset: offset, NowMs: w.nowMs},
		})
		if err != nil {
			t.Fatal(err)
		}
		slice.Close()
	}
	watch(0)
	w.append(r, "a")
	fetched(0, 1)
	w.append(r, "only here")

	elect(2)
	if _, err := r.Truncate(1, 1); err != nil {
		t.Fatal(err)
	}
	theirs := batch(t, "b", "c")
	theirs.SetBaseOffset(1)
	theirs.SetLeaderEpoch(1)
	if p, err := r.AppendFetched(partition.Fetched{LeaderEpoch: 1, FetchOffset: 1, Batches: theirs, HighWatermark: 3}, w.nowMs); err != nil || p.HighWatermark != 3 {
		t.Fatalf("%+v %v", p, err)
	}
	if !slices.Equal(told, []int64{1}) {
		t.Errorf("told %v, want only what was committed here", told)
	}

	if _, err := r.Truncate(1, 0); err != nil { // an unclean election has lost committed records
		t.Fatal(err)
	}
	elect(1)
	watch(2)
	w.append(r, "d")
	fetched(2, 1)
	if !slices.Equal(told, []int64{1, 1}) {
		t.Errorf("told %v, want the commit of the new leadership, though there was more once", told)
	}
}
