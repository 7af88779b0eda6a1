package cluster

import (
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestSmallerQuorum(t *testing.T) {
	for before, want := range map[int]string{1: "[]", 2: "have 1 voter, so", 3: "have 2 voters, so", 4: "[]", 5: "the loss of 1 instead of 2", 6: "[]"} {
		if got := fmt.Sprint(smallerQuorum(before, before-1)); !strings.Contains(got, want) {
			t.Errorf("from %d voters: %s, want %s", before, got, want)
		}
	}
}

func TestReplicasLeft(t *testing.T) {
	topics := []kmsg.MetadataResponseTopic{{Partitions: []kmsg.MetadataResponseTopicPartition{
		{Leader: 1, Replicas: []int32{1, 2}}, {Leader: 1, Replicas: []int32{1, 2}}, {Leader: -1, Replicas: []int32{2}},
	}}}
	got := replicasLeft(topics, 2)
	if len(got) != 2 || !strings.Contains(got[0], "of 1 partition without a leader") || !strings.HasPrefix(got[1], "2 partitions will lack") {
		t.Errorf("got %q", got)
	}
	if got := replicasLeft(topics, 3); got != nil {
		t.Errorf("a drained broker: %q", got)
	}
}
