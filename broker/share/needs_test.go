package share

import (
	"testing"

	"sluice/broker/config"
	"sluice/protocol/ext/queuewire"
	"sluice/protocol/logrecord"
	"sluice/protocol/topicpartition"
	"sluice/protocol/uuid"
	"sluice/replication/metadata"
)

func TestNeededFrom_TrustsASweepOnlyWhileItsPartitionIsTheSame(t *testing.T) {
	settings, _, err := config.Load(config.Sources{Profile: config.DevProfile()})
	if err != nil {
		t.Fatal(err)
	}
	key := topicpartition.Key{TopicID: uuid.UUID{0: 7}}
	partition, election := logrecord.NewPartitionRecord(), logrecord.NewPartitionChangeRecord()
	partition.TopicID, partition.Replicas, partition.ISR, partition.Leader = key.TopicID, []int32{1, 2}, []int32{1, 2}, 1
	partition.PartitionID, partition.LeaderEpoch, partition.PartitionEpoch = 0, 0, 0
	partition.Directories = []uuid.UUID{metadata.DirectoryUnassigned, metadata.DirectoryUnassigned}
	election.TopicID, election.PartitionID, election.Leader = key.TopicID, 0, 2
	ofTopic := func(name, value string) logrecord.ClusterRecord {
		return &logrecord.ConfigRecord{ResourceType: int8(metadata.TopicResource), ResourceName: "events", Name: name, Value: &value}
	}
	for name, c := range map[string]struct {
		change logrecord.ClusterRecord
		want   int64
	}{
		"another config":    {ofTopic("segment.ms", "1000"), 5},
		"another retention": {ofTopic("retention.ms", "1000"), 0},
		"another leader":    {election, 0},
	} {
		machine := metadata.NewMachine(metadata.Settings{})
		replay := func(records ...logrecord.ClusterRecord) {
			for _, r := range records {
				if err := machine.Replay(machine.NextOffset(), r); err != nil {
					t.Fatal(err)
				}
			}
			machine.Publish(1)
		}
		replay(&logrecord.TopicRecord{Name: "events", TopicID: key.TopicID}, partition,
			&logrecord.ConfigRecord{ResourceType: int8(metadata.GroupResource), ResourceName: "q", Name: queuewire.Enable, Value: new("true")})
		l := &Leader{Image: machine.Image, Config: func() *config.Broker { return settings }}
		l.SetNeeds(&Needs{Image: machine.Image(), Config: settings, From: map[topicpartition.Key]int64{key: 5}})
		replay(c.change)
		if got := l.NeededFrom("events", key); got != c.want {
			t.Errorf("%s: the records from %d are needed, want %d", name, got, c.want)
		}
	}
}

func TestQueued_AQueueThatIsNotStartedHoldsTheTopicOfItsName(t *testing.T) {
	settings, _, err := config.Load(config.Sources{Profile: config.DevProfile()})
	if err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]bool{"q": true, "other": false} {
		machine := metadata.NewMachine(metadata.Settings{})
		for _, r := range []logrecord.ClusterRecord{
			&logrecord.TopicRecord{Name: name, TopicID: uuid.UUID{0: 7}},
			&logrecord.ConfigRecord{ResourceType: int8(metadata.GroupResource), ResourceName: "q", Name: queuewire.Enable, Value: new("true")},
		} {
			if err := machine.Replay(machine.NextOffset(), r); err != nil {
				t.Fatal(err)
			}
		}
		machine.Publish(1)
		l := &Leader{Image: machine.Image, Config: func() *config.Broker { return settings }}
		l.SetNeeds(&Needs{})
		if got := l.Queued(name); got != want {
			t.Errorf("topic %s is held: %v", name, got)
		}
	}
}
