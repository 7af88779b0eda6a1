package cluster

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/client/quorum"
)

func TestQuorumAdd_IgnoresAReplacedDirectory(t *testing.T) {
	var q quorum.Quorum
	q.Observers = []quorum.Replica{
		{ReplicaID: 3, ReplicaDirectoryID: [16]byte{1}, LastFetchTimestamp: -1},
		{ReplicaID: 3, ReplicaDirectoryID: [16]byte{2}, LastFetchTimestamp: 200},
		{ReplicaID: 3, ReplicaDirectoryID: [16]byte{3}, LastFetchTimestamp: 100},
		{ReplicaID: 4, ReplicaDirectoryID: [16]byte{4}, LastFetchTimestamp: 300},
	}
	if got, err := findDirectory(currentObservers(q), 3, "observer"); err != nil || got != [16]byte{2} {
		t.Errorf("directory %v, error %v", got, err)
	}
}

func TestDescribeQuorum_ReplacedNode(t *testing.T) {
	var q quorum.Quorum
	q.LeaderID = 1
	q.CurrentVoters = []quorum.Replica{{ReplicaID: 1, LogEndOffset: 50}, {ReplicaID: 3, LogEndOffset: -1}}
	q.Observers = []quorum.Replica{{ReplicaID: 3, LogEndOffset: 50}}
	q.Nodes = []kmsg.DescribeQuorumResponseNode{{NodeID: 3, Listeners: []kmsg.DescribeQuorumResponseNodeListener{{Host: "old", Port: 9093}}}}
	nodes := describeQuorum(q).Nodes
	if lost, fresh := nodes[1], nodes[2]; lost.Lag != 50 || len(lost.Addresses) != 1 || len(fresh.Addresses) != 0 {
		t.Errorf("lost voter %+v, new observer %+v", lost, fresh)
	}
}
