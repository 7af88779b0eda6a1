package admin

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestQuorumAdd_IgnoresAReplacedDirectory(t *testing.T) {
	var q quorum
	q.Observers = []kmsg.DescribeQuorumResponseTopicPartitionReplicaState{
		{ReplicaID: 3, ReplicaDirectoryID: [16]byte{1}, LastFetchTimestamp: -1},
		{ReplicaID: 3, ReplicaDirectoryID: [16]byte{2}, LastFetchTimestamp: 200},
		{ReplicaID: 3, ReplicaDirectoryID: [16]byte{3}, LastFetchTimestamp: 100},
		{ReplicaID: 4, ReplicaDirectoryID: [16]byte{4}, LastFetchTimestamp: 300},
	}
	if got, err := findDirectory(q.currentObservers(), 3, "observer"); err != nil || got != [16]byte{2} {
		t.Errorf("directory %v, error %v", got, err)
	}
}
