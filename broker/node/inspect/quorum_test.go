package inspect

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/metrics"
)

func TestQuorumLags_IgnoresAReplacedDirectory(t *testing.T) {
	got := quorumLags(kmsg.DescribeQuorumResponseTopicPartition{
		HighWatermark: 500,
		Observers: []kmsg.DescribeQuorumResponseTopicPartitionReplicaState{
			{ReplicaID: 4, LogEndOffset: 100, LastFetchTimestamp: 10},
			{ReplicaID: 4, LogEndOffset: 498, LastFetchTimestamp: 30},
			{ReplicaID: 4, LogEndOffset: 300, LastFetchTimestamp: 20},
		},
	})
	if want := []metrics.QuorumReplica{{ID: 4, Role: "observer", LagRecords: 2}}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
