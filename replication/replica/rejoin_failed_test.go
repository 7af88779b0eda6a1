package replica

import (
	"testing"

	"sluice/protocol/logrecord"
	"sluice/protocol/record"
	"sluice/protocol/uuid"
	"sluice/replication/metadata"
	"sluice/replication/partition"
	"sluice/storage/vfs"
)

// The follower's last fetch was sent before its directory failed.
func TestRejoin_NotFromAFailedDirectory(t *testing.T) {
	online, failed := topicID(8), topicID(9)
	for directory, want := range map[uuid.UUID]bool{online: true, metadata.DirectoryLost: true, failed: false} {
		w := newWorld(t, vfs.NewMem())
		p := partitionRecord(topicID(1), 0, 1, 2)
		p.ISR, p.Directories[1] = []int32{1}, directory
		w.apply(
			&logrecord.BrokerRegistrationChangeRecord{BrokerID: 2, BrokerEpoch: 1, Fenced: -1, LogDirs: []uuid.UUID{online}},
			&logrecord.TopicRecord{Name: "t", TopicID: topicID(1)}, p)
		for range 2 {
			_, _, err := w.get("t", 0).followerFetched(partition.FollowerFetch{Broker: 2, BrokerEpoch: partition.AnyBrokerEpoch, NowMs: w.nowMs}, record.NoLeaderEpoch)
			must(t, err)
		}
		if joins := w.set.NextISRRequest() != nil; joins != want {
			t.Errorf("directory %v: it joins: %t", directory, joins)
		}
	}
}
