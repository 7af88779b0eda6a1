package tier

import (
	"fmt"
	"testing"
	"time"

	"sluice/protocol/logrecord"
	"sluice/protocol/uuid"
	"sluice/replication/metadata"
	"sluice/replication/replica"
)

func TestApply_ANewTopicIsReviewedAlone(t *testing.T) {
	const intervalMs, nextReview, now = 30_000, time.Hour, time.Minute
	topic := &replica.TopicConfig{}
	topic.Log.Tiered = true
	s := New(Options{
		NodeID: 1, Replicas: &replica.Set{}, Config: func() Config { return Config{IntervalMs: intervalMs} },
		Topic: func(string) *replica.TopicConfig { return topic },
	})
	defer s.Close()
	s.intervalMs = intervalMs
	s.reviewAt = nextReview
	m := metadata.NewMachine(metadata.Settings{})
	create := func(n byte) []*tracked {
		id := uuid.UUID{n}
		partition := logrecord.NewPartitionRecord()
		partition.TopicID, partition.PartitionID = id, 0
		partition.Leader, partition.Replicas, partition.ISR = 1, []int32{1}, []int32{1}
		for _, r := range []logrecord.ClusterRecord{&logrecord.TopicRecord{Name: fmt.Sprint("t", n), TopicID: id}, partition} {
			if err := m.Replay(m.NextOffset(), r); err != nil {
				t.Fatal(err)
			}
		}
		s.Apply(m.Publish(1))
		return s.takeAlteredLocked(now)
	}
	for n := range byte(3) {
		if due := create(n + 1); len(due) != 1 || due[0].key.TopicID != (uuid.UUID{n + 1}) || s.reviewAt != nextReview {
			t.Fatalf("topic %d: %d partitions are due, and all at %s", n+1, len(due), s.reviewAt)
		}
	}
	topic.Remote.MaxAgeMs = 1000
	create(4)
	if s.reviewAt != now {
		t.Errorf("a topic with a short bound on age waits for the review at %s", s.reviewAt)
	}
}
